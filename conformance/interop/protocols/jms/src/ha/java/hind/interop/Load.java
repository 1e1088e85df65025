// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import javax.jms.DeliveryMode;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.TextMessage;

/**
 * What `ha/load.py` is for clients in Python, for JMS over Core, AMQP or OpenWire: `Load URL RECORDS RATE NAME` produces to `NAME.flow` and `NAME.hold`,
 * consumes `NAME.flow`, and on a line of standard input consumes the rest and ends.
 *
 * It is written as applications are: connections and sessions are made once. A session that is closed for good, or an
 * exception that no failover explains, ends the program with status 3.
 */
public final class Load {
    private static final String BODY = ".".repeat(256);
    /** Longer than the 30 s for which a client may wait in vain for the answer to one question. */
    private static final long SILENCE_SECONDS = 45;

    private final ConnectionFactory factory;
    private final Records records;
    private final long pauseNanos;
    private volatile boolean producing = true;
    private volatile boolean consuming = true;

    private interface Loop {
        void run(String stream, Connection connection, Session session) throws JMSException;
    }

    private Load(String url, Records records, double rate) {
        this.factory = Provider.factory(url);
        this.records = records;
        this.pauseNanos = (long) (1e9 / rate);
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        Records records = new Records(arguments[1]);
        Load load = new Load(arguments[0], records, Double.parseDouble(arguments[2]));
        String flow = arguments[3] + ".flow";
        String hold = arguments[3] + ".hold";
        load.start(flow, load::consume);
        List<Thread> producers = new ArrayList<>();
        for (String stream : List.of(flow, hold)) {
            producers.add(load.start(stream, load::produce));
        }
        System.in.read();
        load.producing = false;
        for (Thread producer : producers) {
            producer.join(TimeUnit.SECONDS.toMillis(60));
        }
        load.start(hold, load::consume);
        int missing = records.waitForAll(SILENCE_SECONDS);
        if (missing > 0) {
            printThreads();
        }
        load.consuming = false;
        System.out.println(arguments[3] + ": " + records.acknowledged() + " acknowledged, " + missing + " missing");
        System.out.flush();
        // A client that still waits for a broker does not keep the process.
        Runtime.getRuntime().halt(0);
    }

    /** Shows whether the consumer still asks for messages or waits inside its client. */
    private static void printThreads() {
        Thread.getAllStackTraces().forEach((thread, frames) -> {
            System.out.println(thread.getName() + " " + thread.getState());
            for (StackTraceElement frame : frames) {
                System.out.println("    at " + frame);
            }
        });
    }

    private Thread start(String stream, Loop loop) {
        Thread thread = new Thread(() -> {
            try {
                Connection connection = factory.createConnection("a", "a");
                connection.start();
                loop.run(stream, connection, connection.createSession(false, Session.AUTO_ACKNOWLEDGE));
            } catch (JMSException | RuntimeException fatal) {
                // A consumer that ended unnoticed would make the messages that still wait on its queue look lost.
                fatal.printStackTrace();
                Runtime.getRuntime().halt(3);
            }
        });
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    /**
     * The Core client throws the unchecked AMQ219061 when a call's `callFailoverTimeout` ends while the client moves the session to
     * its new connection. That timeout is 30 s, which is also how long some scenarios leave the clients without a broker.
     */
    private static void rethrowUnlessFailover(Exception failure) throws JMSException {
        if (failure instanceof javax.jms.IllegalStateException closed) {
            throw closed;
        }
        if (failure instanceof RuntimeException unchecked && !String.valueOf(unchecked.getMessage()).startsWith("AMQ219061")) {
            throw unchecked;
        }
    }

    private void produce(String stream, Connection connection, Session session) throws JMSException {
        MessageProducer producer = session.createProducer(session.createQueue(stream));
        producer.setDeliveryMode(DeliveryMode.PERSISTENT);
        long due = System.nanoTime();
        for (int number = 0; producing; number++) {
            due = Math.max(due + pauseNanos, System.nanoTime());
            LockSupport.parkNanos(due - System.nanoTime());
            Message message = session.createTextMessage(stream + " " + number + " " + BODY);
            String before = Provider.broker(connection);
            long sentAt = System.nanoTime();
            try {
                producer.send(message);
            } catch (JMSException | RuntimeException failure) {
                rethrowUnlessFailover(failure);
                // "Unblocked" by a failover, or not answered in time: it may have arrived or not.
                records.failed(stream, number, sentAt, before);
                continue;
            }
            records.acked(stream, number, sentAt, before.equals(Provider.broker(connection)) ? before : "?");
        }
    }

    private void consume(String stream, Connection connection, Session session) throws JMSException {
        MessageConsumer consumer = session.createConsumer(session.createQueue(stream));
        while (consuming) {
            Message message;
            try {
                message = consumer.receive(500);
            } catch (JMSException | RuntimeException failure) {
                rethrowUnlessFailover(failure);
                continue;
            }
            if (message instanceof TextMessage text) {
                String[] parts = text.getText().split(" ", 3);
                records.got(parts[0], Integer.parseInt(parts[1]), Provider.broker(connection));
            }
        }
    }
}
