// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.Queue;
import javax.jms.QueueBrowser;
import javax.jms.Session;

/** Prefetch windows, pulls, and which consumer gets a message. */
final class Prefetching {
    private Prefetching() {
    }

    /** With prefetch 0, a receive ends at once or in time, and leaves later messages to other consumers. */
    static void pull(Client client) throws JMSException {
        Session session = Client.auto(client.connect(Queues.prefetch(0)));
        Queue queue = client.queue(session);
        MessageConsumer consumer = session.createConsumer(queue);
        Expect.equal(null, consumer.receiveNoWait(), "an empty queue");
        long began = System.nanoTime();
        Expect.equal(null, consumer.receive(300), "an empty queue, after the timeout");
        long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began);
        Expect.that(millis >= 290 && millis < 5_000, "300 ms took " + millis);
        Client.sendNumbers(session, queue, 3);
        Expect.equal(Queues.numbers(0, 3), Queues.drain(client, queue), "for another consumer");
        Client.sendNumbers(session, queue, 50);
        Expect.that(consumer.receive() != null, "a receive without a timeout");
        Expect.equal(Queues.numbers(1, 50), Queues.drain(consumer), "without waiting");
    }

    /** A consumer holds at most its window, which unacknowledged messages that reached the application do not fill. */
    static void window(Client client) throws JMSException {
        Connection connection = client.connect(Queues.prefetch(4));
        Session session = Client.auto(connection);
        Queue queue = client.queue(session);
        MessageConsumer idle = session.createConsumer(queue);
        Client.sendNumbers(session, queue, 10);
        Expect.equal(Queues.numbers(4, 10), Queues.drain(client, queue), "beyond the window");
        Expect.equal(Queues.numbers(0, 4), Client.take(idle, 4), "within the window");
        idle.close();
        for (int mode : new int[] {Session.CLIENT_ACKNOWLEDGE, Session.SESSION_TRANSACTED}) {
            Client.sendNumbers(session, queue, 30);
            Session holding = connection.createSession(mode == Session.SESSION_TRANSACTED, mode);
            Expect.equal(Queues.numbers(0, 30), Client.take(holding.createConsumer(queue), 30), "unacknowledged, mode " + mode);
            holding.close();
            Queues.roundTrip(session);
            Expect.equal(Queues.numbers(0, 30), Queues.drain(client, queue), "returned, mode " + mode);
        }
    }

    /** The options that change how acknowledgements are sent leave nothing in the queue. */
    static void batched(Client client) throws JMSException {
        for (String option : List.of("optimizeAcknowledge=true", "sendAcksAsync=false", "transactedIndividualAck=true")) {
            String[] pair = option.split("=");
            Connection connection = client.connect(Map.of("jms." + pair[0], pair[1], "jms.prefetchPolicy.all", 10));
            Session session = connection.createSession(option.startsWith("transacted"), Session.AUTO_ACKNOWLEDGE);
            Queue queue = client.queue(session);
            Client.sendNumbers(Client.auto(connection), queue, 45);
            Expect.equal(Queues.numbers(0, 45), Client.take(session.createConsumer(queue), 45), option);
            if (session.getTransacted()) {
                session.commit();
            }
            connection.close();
            Expect.equal(List.of(), Queues.drain(client, queue), "left with " + option);
        }
        Session lazy = client.connect(Queues.prefetch(10)).createSession(false, Session.DUPS_OK_ACKNOWLEDGE);
        MessageConsumer subscriber = lazy.createConsumer(client.topic(lazy));
        Client.sendNumbers(lazy, client.topic(lazy), 45);
        Expect.equal(Queues.numbers(0, 45), Client.take(subscriber, 45), "DUPS_OK on a topic");
    }

    /** A browse ends after the last message, whether or not that fills the window. */
    static void browse(Client client) throws JMSException {
        Session sending = Client.auto(client.connect());
        Client.sendNumbers(sending, client.queue(sending), 12);
        for (int window : new int[] {1, 4, 5, 12}) {
            for (int mode : new int[] {Session.AUTO_ACKNOWLEDGE, Session.CLIENT_ACKNOWLEDGE, Session.SESSION_TRANSACTED}) {
                Session session = client.connect(Queues.prefetch(window)).createSession(mode == Session.SESSION_TRANSACTED, mode);
                try (QueueBrowser browser = session.createBrowser(client.queue(session))) {
                    java.util.Enumeration<?> messages = new Browsed(browser);
                    Expect.equal(12, Collections.list(messages).size(), "window " + window + ", mode " + mode);
                }
            }
        }
        Expect.equal(Queues.numbers(0, 12), Queues.drain(client, client.queue(sending)), "after browsing");
    }

    /** The consumer with the higher priority gets messages while its window has space. */
    static void priority(Client client) throws JMSException {
        Session session = Client.auto(client.connect(Queues.prefetch(5)));
        Queue queue = client.queue(session);
        MessageConsumer low = session.createConsumer(queue);
        MessageConsumer high = session.createConsumer(session.createQueue(queue.getQueueName() + "?consumer.priority=10"));
        Client.sendNumbers(session, queue, 7);
        Expect.equal(Queues.numbers(5, 7), Client.take(low, 2), "the lower priority");
        Expect.equal(Queues.numbers(0, 5), Client.take(high, 5), "the higher priority");
    }
}
