// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.Objects;
import javax.jms.JMSException;

/** What a scenario holds the broker to. */
final class Expect {
    /** Something that may throw what JMS throws. */
    interface Action {
        void run() throws JMSException;
    }

    private Expect() {
    }

    static void equal(Object expected, Object found, String what) {
        if (!Objects.deepEquals(expected, found)) {
            throw new AssertionError(what + ": expected " + expected + ", found " + found);
        }
    }

    static void that(boolean holds, String what) {
        if (!holds) {
            throw new AssertionError(what);
        }
    }

    /** The action is refused; the answer is why. */
    static JMSException refused(Action action, String what) {
        try {
            action.run();
        } catch (JMSException refusal) {
            return refusal;
        }
        throw new AssertionError(what + ": was not refused");
    }
}
