// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import javax.jms.BytesMessage;
import javax.jms.CompletionListener;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.JMSSecurityException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.TemporaryQueue;
import javax.jms.TemporaryTopic;
import javax.jms.TextMessage;
import javax.jms.Topic;

/** What JMS names and AMQP says otherwise: temporary destinations, queues of an address, producers without one, logins. */
final class Destinations {
    private static final int LARGE = 10 * 1024 * 1024;

    private Destinations() {
    }

    static void large(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        byte[] body = new byte[LARGE];
        for (int at = 0; at < LARGE; at++) {
            body[at] = (byte) (at * 31 % 251);
        }
        BytesMessage bytes = session.createBytesMessage();
        bytes.writeBytes(body);
        MessageProducer producer = session.createProducer(client.queue(session));
        producer.send(bytes);
        producer.send(session.createTextMessage("é".repeat(LARGE / 2)));
        MessageConsumer consumer = session.createConsumer(client.queue(session));
        BytesMessage found = (BytesMessage) consumer.receive(Client.PATIENCE);
        byte[] read = new byte[LARGE];
        Expect.equal((long) LARGE, found.getBodyLength(), "bytes");
        found.readBytes(read);
        Expect.that(java.util.Arrays.equals(body, read), "the bytes have changed");
        Expect.that(Client.take(consumer, 1).equals(List.of("é".repeat(LARGE / 2))), "the text has changed");
    }

    static void replyTopic(Client client) throws JMSException {
        Session asking = Client.auto(client.connect());
        Session answering = Client.auto(client.connect());
        TemporaryTopic answers = asking.createTemporaryTopic();
        List<MessageConsumer> consumers = List.of(asking.createConsumer(answers), asking.createConsumer(answers));
        Message question = asking.createTextMessage("question");
        question.setJMSReplyTo(answers);
        asking.createProducer(client.queue(asking)).send(question);
        Message asked = answering.createConsumer(client.queue(answering)).receive(Client.PATIENCE);
        Expect.that(asked.getJMSReplyTo() instanceof Topic, "the answer goes to " + asked.getJMSReplyTo());
        answering.createProducer(asked.getJMSReplyTo()).send(answering.createTextMessage("answer"));
        for (MessageConsumer consumer : consumers) {
            Expect.equal(List.of("answer"), Client.take(consumer, 1), "the answer");
        }
    }

    static void temporaryGoes(Client client) throws JMSException {
        Connection owner = client.connect();
        TemporaryQueue queue = Client.auto(owner).createTemporaryQueue();
        Session other = Client.auto(client.connect());
        Client.sendNumbers(other, queue, 1);
        owner.close();
        Expect.refused(() -> Client.sendNumbers(other, queue, 1), "what is sent to a temporary queue without its connection");
    }

    /** A durable subscription's queue has the name CLIENT.SUBSCRIPTION. */
    static void queueOfAddress(Client client) throws JMSException {
        Connection subscriber = client.connectAs("qualified-" + client.scenario);
        Session session = Client.auto(subscriber);
        Topic topic = client.topic(session);
        session.createDurableConsumer(topic, "kept").close();
        Client.sendNumbers(session, topic, 3);
        String queue = topic.getTopicName() + "::qualified-" + client.scenario + ".kept";
        MessageConsumer consumer = session.createConsumer(session.createQueue(queue));
        Expect.equal(List.of("0", "1", "2"), Client.take(consumer, 3), "in " + queue);
        consumer.close();
        session.unsubscribe("kept");
    }

    static void anonymous(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        MessageConsumer subscriber = session.createConsumer(client.topic(session));
        MessageProducer producer = session.createProducer(null);
        producer.send(client.topic(session), session.createTextMessage("to the topic"));
        producer.send(client.queue(session), session.createTextMessage("to the queue"));
        Expect.equal(List.of("to the topic"), Client.take(subscriber, 1), "from the topic");
        Expect.equal(List.of("to the queue"), Client.take(session.createConsumer(client.queue(session)), 1), "from the queue");
    }

    static void completion(Client client) throws JMSException, InterruptedException {
        Session session = Client.auto(client.connect());
        MessageProducer producer = session.createProducer(client.queue(session));
        BlockingQueue<String> confirmed = new LinkedBlockingQueue<>();
        CompletionListener listener = new CompletionListener() {
            @Override
            public void onCompletion(Message message) {
                try {
                    confirmed.add(((TextMessage) message).getText());
                } catch (JMSException error) {
                    confirmed.add(error.toString());
                }
            }

            @Override
            public void onException(Message message, Exception error) {
                confirmed.add(error.toString());
            }
        };
        for (int number = 0; number < 2_000; number++) {
            producer.send(session.createTextMessage(Integer.toString(number)), listener);
        }
        for (int number = 0; number < 2_000; number++) {
            Expect.equal(Integer.toString(number), confirmed.poll(Client.PATIENCE, TimeUnit.MILLISECONDS), "confirmed");
        }
    }

    static void wrongPassword(Client client) {
        JMSException refusal = Expect.refused(() -> client.connectWith("wrong"), "a wrong password");
        Expect.that(refusal instanceof JMSSecurityException, "refused with " + refusal);
    }
}
