// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;

/**
 * The JMS clients of the drill: `DrillLoad RECORDS RATE PORT HOST HOST`. Each site has a producer of `jms.jobs`, a transacted worker
 * that turns jobs into `jms.results` with the same numbers, and a consumer of those. A line of standard input stops the producers.
 */
public final class DrillLoad {
    private static final String JOBS = "jms.jobs";
    private static final String RESULTS = "jms.results";
    private static final int BATCH = 5;
    private static final long RECONNECT_NANOS = 200_000_000;
    private static final AtomicInteger NUMBERS = new AtomicInteger();
    private static volatile boolean producing = true;

    private final String host;
    private final ConnectionFactory factory;
    private final Records records;

    private interface Loop {
        void run(Session session) throws JMSException;
    }

    private DrillLoad(String host, String port, Records records) {
        this.host = host;
        this.factory = Provider.factory("tcp://" + host + ":" + port + "?useTopologyForLoadBalancing=false");
        this.records = records;
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        Records records = new Records(arguments[0]);
        long pauseNanos = (long) (1e9 / Double.parseDouble(arguments[1]));
        List<Thread> producers = new ArrayList<>();
        for (String host : List.of(arguments[3], arguments[4])) {
            DrillLoad site = new DrillLoad(host, arguments[2], records);
            producers.add(site.start(Session.AUTO_ACKNOWLEDGE, session -> site.produce(session, pauseNanos)));
            site.start(Session.SESSION_TRANSACTED, site::work);
            site.start(Session.CLIENT_ACKNOWLEDGE, site::consume);
        }
        System.in.read();
        producing = false;
        for (Thread producer : producers) {
            producer.join();
        }
        System.out.println("stopped");
    }

    /** Runs a loop until it returns, on a new connection after each failure. */
    private Thread start(int mode, Loop loop) {
        Thread thread = new Thread(() -> {
            while (true) {
                try (Connection connection = factory.createConnection("a", "a")) {
                    connection.start();
                    loop.run(connection.createSession(mode));
                    return;
                } catch (JMSException | RuntimeException failure) {
                    System.err.println(host + ": " + failure);
                    LockSupport.parkNanos(RECONNECT_NANOS);
                }
            }
        });
        thread.start();
        return thread;
    }

    /** A job that was not confirmed is not sent again. */
    private void produce(Session session, long pauseNanos) throws JMSException {
        MessageProducer producer = session.createProducer(session.createQueue(JOBS));
        while (producing) {
            int number = NUMBERS.getAndIncrement();
            long sentAt = System.nanoTime();
            producer.send(session.createTextMessage(Integer.toString(number)));
            records.acked(JOBS, number, sentAt, host);
            LockSupport.parkNanos(sentAt + pauseNanos - System.nanoTime());
        }
    }

    private void work(Session session) throws JMSException {
        MessageConsumer consumer = session.createConsumer(session.createQueue(JOBS));
        MessageProducer producer = session.createProducer(session.createQueue(RESULTS));
        List<Integer> batch = new ArrayList<>();
        while (true) {
            Message job = consumer.receive(100);
            if (job != null) {
                batch.add(note(JOBS, job));
                producer.send(session.createTextMessage(job.getBody(String.class)));
            }
            if (batch.size() >= (job == null ? 1 : BATCH)) {
                long sentAt = System.nanoTime();
                session.commit();
                batch.forEach(number -> records.acked(RESULTS, number, sentAt, host));
                batch.clear();
            }
        }
    }

    /** It records a result before it acknowledges it. */
    private void consume(Session session) throws JMSException {
        MessageConsumer consumer = session.createConsumer(session.createQueue(RESULTS));
        while (true) {
            Message result = consumer.receive(500);
            if (result != null) {
                note(RESULTS, result);
                result.acknowledge();
            }
        }
    }

    private int note(String stream, Message message) throws JMSException {
        int number = Integer.parseInt(message.getBody(String.class));
        records.got(stream, number, host);
        return number;
    }
}
