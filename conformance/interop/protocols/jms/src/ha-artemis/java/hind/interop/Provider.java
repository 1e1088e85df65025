// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import org.apache.activemq.artemis.core.client.impl.ClientSessionFactoryInternal;
import org.apache.activemq.artemis.jms.client.ActiveMQConnection;
import org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory;
import org.apache.activemq.artemis.spi.core.protocol.RemotingConnection;

/** Artemis's own client, over Core. */
final class Provider {
    private Provider() {
    }

    static ConnectionFactory factory(String url) {
        return new ActiveMQConnectionFactory(url);
    }

    /** The address of the broker that the connection is to at this moment, `?` between two or through a relay. */
    static String broker(Connection connection) {
        ClientSessionFactoryInternal factory = (ClientSessionFactoryInternal) ((ActiveMQConnection) connection).getSessionFactory();
        RemotingConnection remote = factory.getConnection();
        String address = remote == null ? null : remote.getRemoteAddress();
        // A passive broker that relays announces itself as the node `ID@ADDRESS`.
        if (address == null || String.valueOf(factory.getPrimaryNodeId()).contains("@")) {
            return "?";
        }
        return address.replaceFirst("^.*/", "").replaceFirst(":\\d+$", "");
    }
}
