// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import javax.jms.ConnectionFactory;
import javax.jms.XAConnectionFactory;
import org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory;

/** How Artemis's client reaches a broker, and what it calls things. */
final class Factory {
    static final String DUPLICATE_ID = "_AMQ_DUPL_ID";
    static final String INPUT_STREAM = "JMS_AMQ_InputStream";
    static final String SAVE_STREAM = "JMS_AMQ_SaveStream";
    static final int INDIVIDUAL_ACKNOWLEDGE = 101;

    private Factory() {
    }

    /** This client runs the shared scenarios as they are. */
    static void adapt(Map<String, Run.Scenario> scenarios) {
    }

    static ConnectionFactory of(int port, Map<String, Object> options) {
        return create(port, options);
    }

    /** A factory that names several brokers. */
    static ConnectionFactory ofAny(List<Integer> ports, Map<String, Object> options) {
        StringJoiner brokers = new StringJoiner(",", "(", ")?");
        ports.forEach(port -> brokers.add("tcp://127.0.0.1:" + port));
        StringJoiner query = new StringJoiner("&");
        options.forEach((name, value) -> query.add(name + "=" + value));
        return new ActiveMQConnectionFactory(brokers.toString() + query);
    }

    static XAConnectionFactory xa(int port) {
        return create(port, Map.of());
    }

    private static ActiveMQConnectionFactory create(int port, Map<String, Object> options) {
        StringJoiner query = new StringJoiner("&", "?", "").setEmptyValue("");
        options.forEach((name, value) -> query.add(name + "=" + value));
        String given = System.getProperty("hind.url");
        if (given != null) {
            query.add(given);
        }
        return new ActiveMQConnectionFactory("tcp://127.0.0.1:" + port + query);
    }
}
