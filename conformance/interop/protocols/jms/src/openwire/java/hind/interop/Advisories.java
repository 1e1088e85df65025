// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.net.Socket;
import java.util.Map;
import java.util.function.Predicate;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.Session;
import javax.jms.TemporaryQueue;
import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.command.ActiveMQMessage;
import org.apache.activemq.command.ConnectionInfo;
import org.apache.activemq.command.ConsumerInfo;
import org.apache.activemq.command.DestinationInfo;
import org.apache.activemq.command.RemoveInfo;

/** Advisory topics, on an acceptor with `supportAdvisory=true`. */
final class Advisories {
    private Advisories() {
    }

    /** As on Artemis: a new connection is announced without its password. */
    static void connections(Client client) throws JMSException {
        MessageConsumer advisories = subscribe(client, "Connection");
        client.connectAs("announced");
        ActiveMQMessage advisory = next(advisories, it -> it instanceof ConnectionInfo info && info.getClientId().equals("announced"));
        ConnectionInfo info = (ConnectionInfo) advisory.getDataStructure();
        Expect.equal(Client.USER, info.getUserName(), "the user");
        Expect.equal("", info.getPassword(), "the password");
        Expect.equal("topic://ActiveMQ.Advisory.Connection", advisory.getJMSDestination().toString(), "the topic");
    }

    /** As on Artemis: created and deleted destinations, with the connection that caused it. */
    static void destinations(Client client) throws JMSException {
        ActiveMQConnection connection = (ActiveMQConnection) client.connect();
        Session session = Client.auto(connection);
        TemporaryQueue existing = session.createTemporaryQueue();
        MessageConsumer temporary = subscribe(client, "TempQueue");
        next(temporary, destination(existing.toString(), true));
        MessageConsumer permanent = subscribe(client, "Queue,ActiveMQ.Advisory.Topic");
        session.createProducer(session.createQueue("advised.queue"));
        DestinationInfo info = (DestinationInfo) next(permanent, destination("queue://advised.queue", true)).getDataStructure();
        Expect.equal(connection.getConnectionInfo().getConnectionId(), info.getConnectionId(), "the creator");
        session.createProducer(session.createTopic("advised.topic"));
        next(permanent, destination("topic://advised.topic", true));
        connection.close();
        next(temporary, destination(existing.toString(), false));
    }

    /** As on ActiveMQ Classic: consumers are counted, and a broken connection is announced with its consumers. */
    static void consumers(Client client) throws Exception {
        ActiveMQConnection connection = (ActiveMQConnection) Factory.of(client.port, Map.of()).createConnection(Client.USER, Client.USER);
        Session session = Client.auto(connection);
        session.createConsumer(session.createQueue("advised.consumers"), "colour = 'red'");
        MessageConsumer connections = subscribe(client, "Connection");
        MessageConsumer consumers = subscribe(client, "Consumer.Queue.advised.>");
        ActiveMQMessage existing = next(consumers, it -> true);
        Expect.equal("colour = 'red'", ((ConsumerInfo) existing.getDataStructure()).getSelector(), "the selector");
        session.createConsumer(session.createQueue("advised.consumers")).close();
        Expect.equal(2, next(consumers, ConsumerInfo.class::isInstance).getIntProperty("consumerCount"), "after a second one");
        Expect.equal(1, next(consumers, RemoveInfo.class::isInstance).getIntProperty("consumerCount"), "after its close");
        Object id = connection.getConnectionInfo().getConnectionId();
        connection.getTransport().narrow(Socket.class).close();
        Expect.equal(0, next(consumers, RemoveInfo.class::isInstance).getIntProperty("consumerCount"), "after the break");
        next(connections, it -> it instanceof RemoveInfo removal && removal.getObjectId().equals(id));
    }

    private static MessageConsumer subscribe(Client client, String topic) throws JMSException {
        Connection connection = client.connect();
        Session session = Client.auto(connection);
        return session.createConsumer(session.createTopic("ActiveMQ.Advisory." + topic));
    }

    private static Predicate<Object> destination(String name, boolean added) {
        return it -> it instanceof DestinationInfo info && info.getDestination().toString().equals(name) && info.isAddOperation() == added;
    }

    /** The next advisory about a wanted subject. */
    private static ActiveMQMessage next(MessageConsumer advisories, Predicate<Object> wanted) throws JMSException {
        while (advisories.receive(Client.PATIENCE) instanceof ActiveMQMessage advisory) {
            Expect.equal("Advisory", advisory.getJMSType(), "the type");
            for (String origin : new String[] {"originBrokerId", "originBrokerName", "originBrokerURL"}) {
                Expect.that(advisory.getStringProperty(origin) != null, "no " + origin);
            }
            if (wanted.test(advisory.getDataStructure())) {
                return advisory;
            }
        }
        throw new AssertionError("no advisory");
    }
}
