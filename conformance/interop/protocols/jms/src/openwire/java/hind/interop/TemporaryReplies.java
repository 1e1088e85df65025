// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.List;
import javax.jms.Connection;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.TemporaryQueue;
import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.command.ActiveMQDestination;

/** Replies to the temporary destinations of other connections. The client refuses those that it was not advised of. */
final class TemporaryReplies {
    private TemporaryReplies() {
    }

    /** Through a producer for the destination, and through anonymous ones that are older and newer than the destination. */
    static void throughAnyProducer(Client client) throws JMSException {
        Session early = Client.auto(client.connect());
        MessageProducer older = early.createProducer(null);
        Session requester = Client.auto(client.connect());
        for (Destination replyTo : List.of(requester.createTemporaryQueue(), requester.createTemporaryTopic())) {
            MessageConsumer replies = requester.createConsumer(replyTo);
            Message request = requester.createMessage();
            request.setJMSReplyTo(replyTo);
            requester.createProducer(client.queue(requester)).send(request);
            Session responder = Client.auto(client.connect());
            MessageConsumer requests = responder.createConsumer(client.queue(responder));
            Destination received = requests.receive(Client.PATIENCE).getJMSReplyTo();
            requests.close();
            responder.createProducer(received).send(responder.createTextMessage("responder"));
            // As with a connection pool, these connections have not seen the request.
            Session named = Client.auto(client.connect());
            named.createProducer(received).send(named.createTextMessage("named"));
            Session late = Client.auto(client.connect());
            late.createProducer(null).send(received, late.createTextMessage("newer"));
            // Its advisory was written before this round trip.
            early.createProducer(client.otherQueue(early)).close();
            older.send(received, early.createTextMessage("older"));
            Expect.equal(List.of("responder", "named", "newer", "older"), Client.take(replies, 4), "the replies");
        }
    }

    /** Clients forget a destination when its owner deletes it or disconnects. */
    static void deleted(Client client) throws Exception {
        Connection owner = client.connect();
        TemporaryQueue first = Client.auto(owner).createTemporaryQueue();
        TemporaryQueue second = Client.auto(owner).createTemporaryQueue();
        Connection named = client.connect();
        Connection anonymous = client.connect();
        Client.auto(named).createProducer(first);
        Client.auto(named).createProducer(second);
        Client.auto(anonymous).createProducer(null);
        first.delete();
        for (Connection connection : List.of(named, anonymous)) {
            awaitDeleted(connection, first);
            Expect.that(!isDeleted(connection, second), "the second queue is unknown");
        }
        owner.close();
        awaitDeleted(named, second);
        awaitDeleted(anonymous, second);
    }

    /** Answers a request that `test_openwire.py` has sent over AMQP. */
    static void answer(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        Message request = session.createConsumer(client.queue(session)).receive(Client.PATIENCE);
        Expect.that(request.getJMSReplyTo() instanceof TemporaryQueue, "the reply address is " + request.getJMSReplyTo());
        session.createProducer(request.getJMSReplyTo()).send(session.createTextMessage("named"));
        Session other = Client.auto(client.connect());
        other.createProducer(null).send(request.getJMSReplyTo(), other.createTextMessage("anonymous"));
    }

    private static boolean isDeleted(Connection connection, Destination destination) {
        return ((ActiveMQConnection) connection).isDeleted((ActiveMQDestination) destination);
    }

    private static void awaitDeleted(Connection connection, Destination destination) throws InterruptedException {
        long deadline = System.currentTimeMillis() + Client.PATIENCE;
        while (!isDeleted(connection, destination)) {
            Expect.that(System.currentTimeMillis() < deadline, destination + " is still known");
            Thread.sleep(5);
        }
    }
}
