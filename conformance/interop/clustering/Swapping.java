// SPDX-License-Identifier: Apache-2.0
// The clients of tests/test_swap_pair.py: a producer and a consumer that keep their connections while the brokers change.
// Arguments: the ports of a pair, the user and the password. Each line of input asks for more traffic; its end, for the result.

import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.Session;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory;

public class Swapping {
    private static final Set<String> acknowledged = ConcurrentHashMap.newKeySet();
    private static final Set<String> received = ConcurrentHashMap.newKeySet();
    private static volatile boolean isEnding;

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        var factory = new ActiveMQConnectionFactory("(tcp://127.0.0.1:%s,tcp://127.0.0.1:%s)".formatted(arguments[0], arguments[1])
            + "?ha=true&reconnectAttempts=-1&retryInterval=100&maxRetryInterval=100&callTimeout=5000");
        var sending = factory.createConnection(arguments[2], arguments[3]);
        var receiving = factory.createConnection(arguments[2], arguments[3]);
        receiving.start();
        consume(receiving.createSession(), "flow");
        Session session = sending.createSession();
        var producer = new Thread(() -> produce(session));
        producer.start();

        var input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            int before = acknowledged.size(), consumed = received.size();
            await(() -> acknowledged.size() >= before + 100 && received.size() >= consumed + 20);
            System.out.println("served");
        }
        isEnding = true;
        producer.join();
        consume(receiving.createSession(), "hold");
        await(() -> received.containsAll(acknowledged));
        System.out.println(acknowledged.size() + " acknowledged, 0 lost");
        Runtime.getRuntime().halt(0);
    }

    /** Sends in turn to a queue that is consumed all the time, and to one that is consumed at the end. */
    private static void produce(Session session) {
        try {
            var producer = session.createProducer(null);
            for (int number = 0; !isEnding; number++) {
                try {
                    var message = session.createTextMessage(Integer.toString(number));
                    producer.send(session.createQueue(number % 2 == 0 ? "flow" : "hold"), message);
                    acknowledged.add(message.getText());
                } catch (JMSException unanswered) {
                    System.err.println(number + ": " + unanswered);
                }
                Thread.sleep(5);
            }
        } catch (JMSException | InterruptedException failure) {
            throw new AssertionError(failure);
        }
    }

    private static void consume(Session session, String queue) throws JMSException {
        session.createConsumer(session.createQueue(queue)).setMessageListener((Message message) -> {
            try {
                received.add(message.getBody(String.class));
            } catch (JMSException failure) {
                throw new AssertionError(failure);
            }
        });
    }

    private static void await(BooleanSupplier condition) throws InterruptedException {
        for (long end = System.nanoTime() + 60_000_000_000L; !condition.getAsBoolean(); Thread.sleep(10)) {
            if (System.nanoTime() > end) {
                var missing = acknowledged.stream().filter(it -> !received.contains(it)).limit(20).toList();
                throw new AssertionError(acknowledged.size() + " acknowledged, " + received.size() + " received; not yet: " + missing);
            }
        }
    }
}
