// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Queue;
import javax.jms.Session;
import javax.jms.TextMessage;

/** When messages are delivered, in which order, and to whom. */
final class Delivering {
    private Delivering() {
    }

    /** Receiving ends at once, or in time, when there is nothing; and finds what is there, whatever the window. */
    static void receiving(Client client) throws JMSException {
        Session sending = Client.auto(client.connect());
        for (int window : new int[] {1024 * 1024, 0, -1}) {
            Session session = Client.auto(client.connect(Map.of("consumerWindowSize", window)));
            MessageConsumer consumer = session.createConsumer(client.queue(session));
            Expect.equal(null, consumer.receiveNoWait(), "nothing");
            long began = System.nanoTime();
            Expect.equal(null, consumer.receive(300), "nothing in time");
            long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began);
            Expect.that(millis >= 290 && millis < 5_000, "300 ms took " + millis);
            Client.sendNumbers(sending, client.queue(session), 50);
            for (int number = 0; number < 50; number++) {
                TextMessage message = (TextMessage) consumer.receiveNoWait();
                Expect.that(message != null, "window " + window + ": " + number + " was there and did not come");
                Expect.equal(Integer.toString(number), message.getText(), "in order");
            }
            consumer.close();
        }
    }

    static void listener(Client client) throws JMSException, InterruptedException {
        Connection connection = client.connect();
        Session session = Client.auto(connection);
        BlockingQueue<String> texts = new LinkedBlockingQueue<>();
        session.createConsumer(client.queue(session)).setMessageListener(message -> {
            try {
                texts.add(((TextMessage) message).getText());
            } catch (JMSException error) {
                texts.add(error.toString());
            }
        });
        Client.sendNumbers(Client.auto(client.connect()), client.queue(session), 1_000);
        for (int number = 0; number < 1_000; number++) {
            Expect.equal(Integer.toString(number), texts.poll(Client.PATIENCE, TimeUnit.MILLISECONDS), "in order");
        }
    }

    static void priorities(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        MessageProducer producer = session.createProducer(client.queue(session));
        for (int priority : new int[] {1, 9, 4, 9}) {
            producer.setPriority(priority);
            producer.send(session.createTextMessage(Integer.toString(priority)));
        }
        Expect.equal(List.of("9", "9", "4", "1"), Client.take(session.createConsumer(client.queue(session)), 4), "highest first");
    }

    static void expiry(Client client) throws JMSException, InterruptedException {
        Session session = Client.auto(client.connect());
        Queue queue = client.queue(session);
        MessageProducer producer = session.createProducer(queue);
        producer.setTimeToLive(100);
        Message late = session.createTextMessage("late");
        late.setStringProperty("scenario", client.scenario);
        producer.send(late);
        producer.setTimeToLive(60_000);
        producer.send(session.createTextMessage("in time"));
        Thread.sleep(150);
        Expect.equal(List.of("in time"), Client.take(session.createConsumer(queue), 1), "what has not expired");
        String mine = "scenario = '" + client.scenario + "'";
        MessageConsumer expired = session.createConsumer(session.createQueue("ExpiryQueue"), mine);
        Expect.equal(List.of("late"), Client.take(expired, 1), "in the expiry queue");
    }

    static void scheduled(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        MessageConsumer consumer = session.createConsumer(client.queue(session));
        MessageProducer producer = session.createProducer(client.queue(session));
        producer.setDeliveryDelay(500);
        long began = System.nanoTime();
        producer.send(session.createTextMessage("later"));
        producer.setDeliveryDelay(0);
        producer.send(session.createTextMessage("now"));
        Expect.equal(List.of("now", "later"), Client.take(consumer, 2), "in time");
        long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began);
        Expect.that(millis >= 490, "after " + millis + " ms");
    }

    /** All messages of a group reach the same consumer, in order. */
    static void groups(Client client) throws JMSException {
        Connection connection = client.connect();
        Session session = Client.auto(connection);
        List<MessageConsumer> consumers = new ArrayList<>();
        for (int number = 0; number < 3; number++) {
            consumers.add(Client.auto(connection).createConsumer(client.queue(session)));
        }
        MessageProducer producer = session.createProducer(client.queue(session));
        for (int number = 0; number < 60; number++) {
            Message message = session.createTextMessage(Integer.toString(number));
            message.setStringProperty("JMSXGroupID", "group " + number % 6);
            producer.send(message);
        }
        int got = 0;
        List<String> seen = new ArrayList<>();
        for (MessageConsumer consumer : consumers) {
            List<String> groups = new ArrayList<>();
            while (consumer.receive(300) instanceof TextMessage message) {
                String group = message.getStringProperty("JMSXGroupID");
                if (!groups.contains(group)) {
                    groups.add(group);
                }
                got++;
            }
            seen.addAll(groups);
        }
        Expect.equal(60, got, "messages");
        Expect.equal(6L, (long) seen.size(), "groups, each with one consumer: " + seen);
    }

    /** A message with the duplicate id of another is confirmed and dropped. */
    static void duplicates(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        MessageProducer producer = session.createProducer(client.queue(session));
        for (String id : List.of("one", "two", "one", "three", "two")) {
            Message message = session.createTextMessage(id);
            message.setStringProperty(Factory.DUPLICATE_ID, id);
            producer.send(message);
        }
        MessageConsumer consumer = session.createConsumer(client.queue(session));
        Expect.equal(List.of("one", "two", "three"), Client.take(consumer, 3), "once each");
        Expect.equal(null, consumer.receiveNoWait(), "a duplicate");
    }
}
