// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import javax.jms.Connection;
import javax.jms.InvalidDestinationException;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Queue;
import javax.jms.Session;
import javax.jms.Topic;

/** Composite and wildcard destinations, and durable subscriptions that change. */
final class Destinations {
    private Destinations() {
    }

    /** A send reaches every part, and a consumer reads every part, with a window or by pulling. */
    static void composite(Client client) throws JMSException {
        for (int window : new int[] {2, 0}) {
            Connection connection = client.connect(Queues.prefetch(window));
            Session session = connection.createSession(false, Session.CLIENT_ACKNOWLEDGE);
            MessageConsumer subscriber = session.createConsumer(client.topic(session));
            Client.sendNumbers(session, session.createQueue("q.composite,r.composite,topic://t.composite"), 5);
            Expect.equal(Queues.numbers(0, 5), Client.take(subscriber, 5), "on the topic");
            Queue both = session.createQueue("q.composite,r.composite");
            MessageConsumer consumer = session.createConsumer(both);
            List<String> texts = new ArrayList<>(Client.take(consumer, 9));
            Message last = consumer.receive(Client.PATIENCE);
            texts.add(Integer.toString(last.getIntProperty("number")));
            texts.sort(null);
            Expect.equal(List.of("0", "0", "1", "1", "2", "2", "3", "3", "4", "4"), texts, "from both queues, window " + window);
            last.acknowledge();
            connection.close();
            Expect.equal(List.of(), Queues.drain(client, both), "left, window " + window);
        }
    }

    static void wildcards(Client client) throws JMSException {
        Session session = Client.auto(client.connect(Queues.prefetch(0)));
        MessageConsumer all = session.createConsumer(session.createTopic("wild.>"));
        MessageConsumer one = session.createConsumer(session.createTopic("wild.*.news"));
        MessageProducer producer = session.createProducer(null);
        for (String name : List.of("wild.a.news", "wild.a.b.news", "tame.a.news")) {
            producer.send(session.createTopic(name), session.createTextMessage(name));
        }
        Expect.equal(List.of("wild.a.news", "wild.a.b.news"), Queues.drain(all), "any words");
        Expect.equal("topic://wild.a.news", one.receive(Client.PATIENCE).getJMSDestination().toString(), "the destination");
        Expect.equal(List.of(), Queues.drain(one), "one word");
    }

    /** Another selector or topic replaces the subscription; the same ones keep its messages. */
    static void durableChange(Client client) throws JMSException {
        Session session = Client.auto(client.connect(Map.of("jms.clientID", client.scenario, "jms.prefetchPolicy.all", 0)));
        Topic topic = client.topic(session);
        MessageConsumer open = session.createDurableSubscriber(topic, "s", "number > 0", false);
        Expect.refused(() -> session.createDurableSubscriber(topic, "s"), "a second subscriber");
        Expect.refused(() -> session.unsubscribe("s"), "unsubscribing while in use");
        open.close();
        Client.sendNumbers(session, topic, 3);
        Expect.equal(List.of("1", "2"), resume(session, topic, "number > 0"), "unchanged");
        Client.sendNumbers(session, topic, 3);
        Expect.equal(List.of(), resume(session, topic, null), "another selector");
        Client.sendNumbers(session, topic, 3);
        Expect.equal(List.of(), resume(session, session.createTopic("t.durable-change.other"), null), "another topic");
        session.unsubscribe("s");
        JMSException missing = Expect.refused(() -> session.unsubscribe("s"), "unsubscribing twice");
        Expect.that(missing instanceof InvalidDestinationException, missing.toString());
    }

    private static List<String> resume(Session session, Topic topic, String selector) throws JMSException {
        try (MessageConsumer subscriber = session.createDurableSubscriber(topic, "s", selector, false)) {
            return Queues.drain(subscriber);
        }
    }

    /** A no-local subscription leaves out its client's messages, also those from before it subscribed again. */
    static void durableNoLocal(Client client) throws JMSException {
        Map<String, Object> options = Map.of("jms.clientID", client.scenario, "jms.prefetchPolicy.all", 0);
        Connection first = client.connect(options);
        Topic topic = client.topic(Client.auto(first));
        Client.auto(first).createDurableSubscriber(topic, "s", null, true);
        first.close();
        Session session = Client.auto(client.connect(options));
        Client.sendNumbers(session, topic, 1);
        Client.sendNumbers(Client.auto(client.connect()), topic, 2);
        Expect.equal(List.of("0", "1"), Queues.drain(session.createDurableSubscriber(topic, "s", null, true)), "of the other client");
    }

    static void scheduled(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        MessageConsumer consumer = session.createConsumer(client.queue(session));
        MessageProducer producer = session.createProducer(client.queue(session));
        Message later = session.createTextMessage("later");
        later.setLongProperty("AMQ_SCHEDULED_DELAY", 1_000);
        long began = System.nanoTime();
        producer.send(later);
        producer.send(session.createTextMessage("now"));
        Expect.equal(List.of("now", "later"), Client.take(consumer, 2), "the order");
        long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began);
        Expect.that(millis >= 990, "after " + millis + " ms");
    }
}
