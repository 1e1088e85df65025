// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.Map;
import javax.jms.ConnectionFactory;
import org.apache.qpid.jms.JmsConnectionFactory;

/** How Qpid's client reaches a broker, and what it calls things. */
final class Factory {
    static final String DUPLICATE_ID = "_AMQ_DUPL_ID";
    static final int INDIVIDUAL_ACKNOWLEDGE = 101;
    private static final String HOST = System.getProperty("hind.host", "127.0.0.1");
    private static final int PREFETCH = 1000;

    private Factory() {
    }

    /** Of the options of Artemis's own client `consumerWindowSize` has a counterpart: 0 lets nothing be read ahead. */
    static ConnectionFactory of(int port, Map<String, Object> options) {
        int prefetch = Integer.valueOf(0).equals(options.get("consumerWindowSize")) ? 0 : PREFETCH;
        return new JmsConnectionFactory("amqp://" + HOST + ":" + port + "?jms.prefetchPolicy.all=" + prefetch);
    }
}
