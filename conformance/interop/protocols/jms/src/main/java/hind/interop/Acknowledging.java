// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.Collections;
import java.util.Enumeration;
import java.util.List;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.Queue;
import javax.jms.QueueBrowser;
import javax.jms.Session;
import javax.jms.TextMessage;

/** How messages leave their queue, come back to it, and are looked at. */
final class Acknowledging {
    private Acknowledging() {
    }

    static void transacted(Client client) throws JMSException {
        Connection connection = client.connect();
        Session session = connection.createSession(true, Session.SESSION_TRANSACTED);
        Session other = Client.auto(connection);
        Queue queue = client.queue(session);
        Client.sendNumbers(session, queue, 3);
        MessageConsumer watching = other.createConsumer(queue);
        Expect.equal(null, watching.receive(200), "before the commit");
        watching.close();
        session.rollback();
        Client.sendNumbers(session, queue, 2);
        session.commit();
        MessageConsumer consumer = session.createConsumer(queue);
        Expect.equal(List.of("0", "1"), Client.take(consumer, 2), "after the commit");
        session.rollback();
        for (String expected : List.of("0", "1")) {
            TextMessage again = (TextMessage) consumer.receive(Client.PATIENCE);
            Expect.equal(expected, again.getText(), "in order again");
            Expect.that(again.getJMSRedelivered(), "redelivered");
            Expect.equal(2, again.getIntProperty("JMSXDeliveryCount"), "delivery count");
        }
        session.commit();
        Expect.equal(null, consumer.receiveNoWait(), "after everything was committed");
    }

    /** Nothing leaves before it is acknowledged; recover gives back what is not. */
    static void byClient(Client client) throws JMSException {
        Connection connection = client.connect();
        Session session = connection.createSession(false, Session.CLIENT_ACKNOWLEDGE);
        Queue queue = client.queue(session);
        Client.sendNumbers(session, queue, 4);
        MessageConsumer consumer = session.createConsumer(queue);
        consumer.receive(Client.PATIENCE);
        consumer.receive(Client.PATIENCE).acknowledge();
        Expect.equal(List.of("2"), Client.take(consumer, 1), "the third");
        session.recover();
        Message third = consumer.receive(Client.PATIENCE);
        Expect.equal("2", ((TextMessage) third).getText(), "again");
        Expect.equal(2, third.getIntProperty("JMSXDeliveryCount"), "tried before");
        Message fourth = consumer.receive(Client.PATIENCE);
        // Clients of 2.6 count what they have only read ahead, with Artemis as well.
        Expect.that(fourth.getIntProperty("JMSXDeliveryCount") <= 2, "only read ahead");
        fourth.acknowledge();
        connection.close();
        Session after = Client.auto(client.connect());
        Expect.equal(null, after.createConsumer(queue).receiveNoWait(), "after all were acknowledged");
    }

    static void oneByOne(Client client) throws JMSException {
        Connection connection = client.connect();
        Session session = connection.createSession(false, Factory.INDIVIDUAL_ACKNOWLEDGE);
        Queue queue = client.queue(session);
        Client.sendNumbers(session, queue, 3);
        MessageConsumer consumer = session.createConsumer(queue);
        consumer.receive(Client.PATIENCE);
        Message second = consumer.receive(Client.PATIENCE);
        consumer.receive(Client.PATIENCE);
        second.acknowledge();
        connection.close();
        Session after = Client.auto(client.connect());
        Expect.equal(List.of("0", "2"), Client.take(after.createConsumer(queue), 2), "the others");
    }

    /** After ten attempts, which is what `create` writes, a message is in the dead-letter queue, and says where it was. */
    static void deadLetter(Client client) throws JMSException {
        Session session = client.connect().createSession(true, Session.SESSION_TRANSACTED);
        Queue queue = client.queue(session);
        Client.sendNumbers(session, queue, 1);
        session.commit();
        MessageConsumer consumer = session.createConsumer(queue);
        for (int attempt = 1; attempt <= 10; attempt++) {
            Message message = consumer.receive(Client.PATIENCE);
            Expect.that(message != null, "no attempt " + attempt);
            Expect.equal(attempt, message.getIntProperty("JMSXDeliveryCount"), "delivery count");
            session.rollback();
        }
        Expect.equal(null, consumer.receive(200), "after the last attempt");
        MessageConsumer dead = session.createConsumer(session.createQueue("DLQ"), "number = 0");
        Expect.equal(List.of("0"), Client.take(dead, 1), "in the dead-letter queue");
        session.commit();
    }

    /** A browser sees everything in order, and a consumer still gets it. */
    static void browse(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        Queue queue = client.queue(session);
        try (QueueBrowser nothing = session.createBrowser(queue)) {
            Expect.that(!nothing.getEnumeration().hasMoreElements(), "an empty queue");
        }
        Client.sendNumbers(session, queue, 500);
        for (String selector : new String[] {null, "number >= 490"}) {
            try (QueueBrowser browser = session.createBrowser(queue, selector)) {
                Enumeration<?> messages = new Browsed(browser);
                int number = selector == null ? 0 : 490;
                for (Object message : Collections.list(messages)) {
                    Expect.equal(Integer.toString(number++), ((TextMessage) message).getText(), "browsed");
                }
                Expect.equal(500, number, "all");
            }
        }
        Expect.equal(500, Client.take(session.createConsumer(queue), 500).size(), "consumed after browsing");
    }
}
