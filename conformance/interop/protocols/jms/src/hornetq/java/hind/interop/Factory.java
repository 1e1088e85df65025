// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.List;
import java.util.Map;
import javax.jms.ConnectionFactory;
import javax.jms.XAConnectionFactory;
import org.hornetq.api.core.TransportConfiguration;
import org.hornetq.api.jms.HornetQJMSClient;
import org.hornetq.api.jms.JMSFactoryType;
import org.hornetq.core.remoting.impl.netty.NettyConnectorFactory;
import org.hornetq.jms.client.HornetQConnectionFactory;

/** How HornetQ's client reaches a broker, and what it calls things. */
final class Factory {
    static final String DUPLICATE_ID = "_HQ_DUPL_ID";
    static final String INPUT_STREAM = "JMS_HQ_InputStream";
    static final String SAVE_STREAM = "JMS_HQ_SaveStream";
    static final int INDIVIDUAL_ACKNOWLEDGE = 101;

    private Factory() {
    }

    /** This client runs the shared scenarios as they are. */
    static void adapt(Map<String, Run.Scenario> scenarios) {
    }

    static ConnectionFactory of(int port, Map<String, Object> options) {
        HornetQConnectionFactory factory = create(port, JMSFactoryType.CF);
        factory.setCompressLargeMessage(Boolean.TRUE.equals(options.get("compressLargeMessage")));
        if (options.get("consumerWindowSize") instanceof Integer window) {
            factory.setConsumerWindowSize(window);
        }
        return (ConnectionFactory) factory;
    }

    /** A factory that names several brokers. */
    static ConnectionFactory ofAny(List<Integer> ports, Map<String, Object> options) {
        TransportConfiguration[] connectors = ports.stream().map(Factory::connector).toArray(TransportConfiguration[]::new);
        HornetQConnectionFactory factory = options.containsKey("ha")
            ? HornetQJMSClient.createConnectionFactoryWithHA(JMSFactoryType.CF, connectors)
            : HornetQJMSClient.createConnectionFactoryWithoutHA(JMSFactoryType.CF, connectors);
        factory.setRetryInterval((Integer) options.get("retryInterval"));
        factory.setReconnectAttempts((Integer) options.getOrDefault("reconnectAttempts", 0));
        factory.setInitialConnectAttempts((Integer) options.getOrDefault("initialConnectAttempts", 1));
        factory.setConfirmationWindowSize((Integer) options.getOrDefault("confirmationWindowSize", -1));
        return (ConnectionFactory) factory;
    }

    static XAConnectionFactory xa(int port) {
        return (XAConnectionFactory) create(port, JMSFactoryType.XA_CF);
    }

    private static HornetQConnectionFactory create(int port, JMSFactoryType type) {
        return HornetQJMSClient.createConnectionFactoryWithoutHA(type, connector(port));
    }

    private static TransportConfiguration connector(int port) {
        return new TransportConfiguration(NettyConnectorFactory.class.getName(), Map.of("host", "127.0.0.1", "port", port));
    }
}
