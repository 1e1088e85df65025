// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.net.URI;
import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import org.apache.qpid.jms.JmsConnection;
import org.apache.qpid.jms.JmsConnectionFactory;

/** Qpid's client, over AMQP. */
final class Provider {
    private Provider() {
    }

    static ConnectionFactory factory(String url) {
        return new JmsConnectionFactory(url);
    }

    /** The address of the broker that the connection is to, or was to until a moment ago. */
    static String broker(Connection connection) {
        URI broker = ((JmsConnection) connection).getConnectedURI();
        return broker == null ? "?" : broker.getHost();
    }
}
