// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Queue;
import javax.jms.Session;
import javax.jms.TextMessage;
import org.apache.activemq.ActiveMQConnectionFactory;

/** `failover:` clients whose sockets are cut again and again. The property `hind.direct.port` bypasses the cuts. */
final class FailingOver {
    private static final long SECONDS = 10;
    private static final String END = "end";

    private FailingOver() {
    }

    /** One client sends, and another moves each message to a second queue in a transaction. Each arrives there once. */
    static void relay(Client client) throws Exception {
        try (Connection producing = connect(client); Connection relaying = connect(client);
             Client direct = new Client(client.scenario, Integer.getInteger("hind.direct.port"))) {
            Session session = Client.auto(producing);
            Queue from = client.queue(session);
            Queue to = client.otherQueue(session);
            CompletableFuture<Integer> rollbacks = CompletableFuture.supplyAsync(() -> move(relaying, from, to));
            MessageProducer producer = session.createProducer(from);
            int sent = 0;
            for (long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(SECONDS); System.nanoTime() < end && sent < 5_000; sent++) {
                producer.send(session.createTextMessage(Integer.toString(sent)));
            }
            Session checking = Client.auto(direct.connect());
            MessageConsumer moved = checking.createConsumer(to);
            List<String> texts = new ArrayList<>(Client.take(moved, sent));
            producer.send(session.createTextMessage(END));
            int rolledBack = rollbacks.get(Client.PATIENCE, TimeUnit.MILLISECONDS);
            texts.sort(java.util.Comparator.comparingInt(Integer::parseInt));
            Expect.that(Queues.numbers(0, sent).equals(texts), texts.stream().distinct().count() + " distinct messages of " + sent);
            Expect.equal(List.of(END), Client.take(moved, 1), "after the last message");
            System.out.println("        " + sent + " messages, each once; " + rolledBack + " rollbacks");
        }
    }

    private static Connection connect(Client client) throws JMSException {
        Map<String, Object> options = Map.of("maxReconnectDelay", 20, "jms.prefetchPolicy.all", 20, "jms.checkForDuplicates", false);
        ActiveMQConnectionFactory factory = (ActiveMQConnectionFactory) Factory.ofAny(List.of(client.port), options);
        factory.getRedeliveryPolicy().setMaximumRedeliveries(-1);
        Connection connection = factory.createConnection(Client.USER, Client.USER);
        connection.start();
        return connection;
    }

    /** Returns the number of rollbacks. */
    private static int move(Connection connection, Queue from, Queue to) {
        try {
            Session session = connection.createSession(true, Session.SESSION_TRANSACTED);
            MessageConsumer consumer = session.createConsumer(from);
            MessageProducer producer = session.createProducer(to);
            int rollbacks = 0;
            for (String text = ""; !text.equals(END);) {
                if (consumer.receive(text.equals("in doubt") ? 2_000 : Client.PATIENCE) instanceof TextMessage message) {
                    text = message.getText();
                } else {
                    break;
                }
                try {
                    producer.send(session.createTextMessage(text));
                    session.commit();
                } catch (JMSException rolledBack) {
                    session.rollback();
                    rollbacks++;
                    // The commit of the last message may have succeeded all the same.
                    text = text.equals(END) ? "in doubt" : text;
                }
            }
            return rollbacks;
        } catch (JMSException error) {
            throw new IllegalStateException(error);
        }
    }
}
