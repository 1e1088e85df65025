// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.StringJoiner;
import javax.transaction.xa.XAException;

/** Prints the events of one trial. */
record Events(String trial) {
    void add(Object... words) {
        StringJoiner line = new StringJoiner(" ").add(trial);
        for (Object word : words) {
            line.add(String.valueOf(word).replaceAll("\\R", " "));
        }
        System.out.println(line);
    }

    void failed(String call, Exception error) {
        add("failed", call, error instanceof XAException xa ? xa.errorCode : "-", error);
    }
}
