// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.ActiveMQConnectionFactory;

/** ActiveMQ Classic's client, over OpenWire. */
final class Provider {
    private Provider() {
    }

    static ConnectionFactory factory(String url) {
        return new ActiveMQConnectionFactory(url);
    }

    /** The address of the broker that the connection is to at this moment, `?` between two. */
    static String broker(Connection connection) {
        String address = ((ActiveMQConnection) connection).getTransport().getRemoteAddress();
        return address == null ? "?" : address.replaceFirst("^.*/", "").replaceFirst(":\\d+(@\\d+)?$", "");
    }
}
