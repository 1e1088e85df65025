// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.Session;
import javax.jms.TemporaryQueue;
import javax.jms.TemporaryTopic;
import javax.jms.TextMessage;
import javax.jms.Topic;

/** Topics with subscriptions of every kind, client ids, and destinations that go with their connection. */
final class Subscriptions {
    private Subscriptions() {
    }

    /** What is sent while a durable subscriber is away waits for it, until it unsubscribes. */
    static void durable(Client client) throws JMSException {
        Connection first = client.connectAs("durable-client");
        Session session = Client.auto(first);
        Topic topic = client.topic(session);
        session.createDurableSubscriber(topic, "sub.scription").close();
        Client.sendNumbers(session, topic, 3);
        first.close();
        session = Client.auto(client.connectAs("durable-client"));
        MessageConsumer again = session.createDurableSubscriber(topic, "sub.scription");
        Expect.equal(List.of("0", "1", "2"), Client.take(again, 3), "while away");
        again.close();
        session.unsubscribe("sub.scription");
        Client.sendNumbers(session, topic, 1);
        Expect.equal(null, session.createDurableSubscriber(topic, "sub.scription").receiveNoWait(), "after unsubscribing");
    }

    /** Each message reaches one of those who share a subscription, and every subscription. */
    static void shared(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        Session other = Client.auto(client.connect());
        Topic topic = client.topic(session);
        MessageConsumer alone = session.createConsumer(topic);
        List<String> all = List.of("0", "1", "2", "3", "4", "5", "6", "7", "8", "9");
        for (boolean durable : new boolean[] {false, true}) {
            String name = durable ? "kept" : "passing";
            MessageConsumer one = durable ? session.createSharedDurableConsumer(topic, name) : session.createSharedConsumer(topic, name);
            MessageConsumer two = durable ? other.createSharedDurableConsumer(topic, name) : other.createSharedConsumer(topic, name);
            // Clients send a consumer's credit without waiting for an answer, and whoever has none yet misses its turn. The
            // answer to a later request of the same session says that it has arrived.
            other.createTemporaryQueue().delete();
            Client.sendNumbers(session, topic, 10);
            List<String> shares = new ArrayList<>(Client.take(one, 5));
            shares.addAll(Client.take(two, 5));
            shares.sort(null);
            Expect.equal(all, shares, name + ", between both");
            Expect.equal(all, Client.take(alone, 10), "the unshared one");
            Expect.equal(null, one.receiveNoWait(), name + ", one more");
            one.close();
            two.close();
        }
        session.unsubscribe("kept");
    }

    static void noLocal(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        Session other = Client.auto(client.connect());
        Topic topic = client.topic(session);
        MessageConsumer consumer = session.createConsumer(topic, null, true);
        Client.sendNumbers(session, topic, 1);
        Client.sendNumbers(other, topic, 2);
        Expect.equal(List.of("0", "1"), Client.take(consumer, 2), "of others");
        Expect.equal(null, consumer.receiveNoWait(), "its own");
    }

    static void clientIdIsUnique(Client client) throws JMSException {
        Connection first = client.connectAs("unique-client");
        Expect.refused(() -> client.connectAs("unique-client"), "a client id twice");
        first.close();
        client.connectAs("unique-client");
    }

    /** A question with a temporary queue for the answer, which is gone with its connection. */
    static void requestAndReply(Client client) throws JMSException {
        Connection asking = client.connect();
        Session session = Client.auto(asking);
        Session server = Client.auto(client.connect());
        MessageConsumer questions = server.createConsumer(client.queue(server));
        TemporaryQueue answers = session.createTemporaryQueue();
        MessageConsumer consumer = session.createConsumer(answers);
        for (int number = 0; number < 20; number++) {
            TextMessage question = session.createTextMessage("question " + number);
            question.setJMSReplyTo(answers);
            session.createProducer(client.queue(session)).send(question);
            TextMessage asked = (TextMessage) questions.receive(Client.PATIENCE);
            server.createProducer(asked.getJMSReplyTo()).send(server.createTextMessage(asked.getText() + " answered"));
            Expect.equal(List.of("question " + number + " answered"), Client.take(consumer, 1), "the answer");
        }
        consumer.close();
        answers.delete();
        TemporaryTopic topic = session.createTemporaryTopic();
        MessageConsumer subscriber = session.createConsumer(topic);
        Client.sendNumbers(server, topic, 2);
        Expect.equal(List.of("0", "1"), Client.take(subscriber, 2), "on a temporary topic");
        asking.close();
    }

    static void selectors(Client client) throws JMSException {
        Session session = Client.auto(client.connect(Map.of()));
        MessageConsumer odd = session.createConsumer(client.queue(session), "number BETWEEN 1 AND 3 AND number <> 2 AND JMSPriority = 4");
        MessageConsumer large = session.createConsumer(client.queue(session), "number > 3");
        Client.sendNumbers(session, client.queue(session), 6);
        Expect.equal(List.of("1", "3"), Client.take(odd, 2), "selected");
        Expect.equal(List.of("4", "5"), Client.take(large, 2), "selected by another");
        Expect.equal(null, odd.receiveNoWait(), "nothing else");
        Expect.equal(List.of("0", "2"), Client.take(session.createConsumer(client.queue(session)), 2), "the rest");
        Expect.refused(() -> session.createConsumer(client.queue(session), "number >"), "a selector that is none");
    }
}
