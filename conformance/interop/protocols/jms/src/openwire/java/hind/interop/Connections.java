// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.jms.BytesMessage;
import javax.jms.Connection;
import javax.jms.DeliveryMode;
import javax.jms.InvalidClientIDException;
import javax.jms.JMSException;
import javax.jms.JMSSecurityException;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.ResourceAllocationException;
import javax.jms.Session;
import org.apache.activemq.ActiveMQConnection;

/** The options of the wire format, the life of a connection, and the classes of exceptions. */
final class Connections {
    private static final List<String> FORMATS = List.of(
        "tightEncodingEnabled=false", "cacheEnabled=false", "tightEncodingEnabled=false&cacheEnabled=false",
        "cacheSize=8", "cacheSize=128", "sizePrefixDisabled=true", "sizePrefixDisabled=true&tightEncodingEnabled=false",
        "stackTraceEnabled=false", "version=1", "version=1&tightEncodingEnabled=false", "version=9", "version=11");

    private Connections() {
    }

    /** Messages, a transaction and an exception in each format. */
    static void wireFormats(Client client) throws JMSException {
        for (String format : FORMATS) {
            System.setProperty("hind.url", "wireFormat." + format.replace("&", "&wireFormat."));
            try {
                // Older versions get modified UTF-8 in properties, in which this client misreads a NUL or an emoji.
                if (!format.startsWith("version")) {
                    Messages.onQueue(client);
                }
                roundTrip(client);
                Expect.refused(() -> Client.auto(client.connect()).unsubscribe("missing"), "a missing subscription");
            } catch (JMSException | AssertionError error) {
                throw new AssertionError("with " + format, error);
            } finally {
                System.clearProperty("hind.url");
            }
        }
    }

    private static void roundTrip(Client client) throws JMSException {
        try (Connection connection = client.connect()) {
            Session session = connection.createSession(true, Session.SESSION_TRANSACTED);
            Client.sendNumbers(session, client.queue(session), 3);
            session.commit();
            Expect.equal(Queues.numbers(0, 3), Client.take(session.createConsumer(client.queue(session), "number >= 0"), 3), "texts");
            session.commit();
        }
    }

    /** Large bodies between small ones, plain and compressed, to a browser and a consumer. */
    static void large(Client client) throws JMSException {
        byte[] body = new byte[5_000_000];
        new Random(1).nextBytes(body);
        for (boolean compressed : new boolean[] {false, true}) {
            Session session = Client.auto(client.connect(Map.of("jms.useCompression", compressed)));
            MessageProducer producer = session.createProducer(client.queue(session));
            BytesMessage sent = session.createBytesMessage();
            sent.writeBytes(body);
            producer.send(session.createTextMessage("before"));
            producer.send(sent);
            producer.send(session.createTextMessage("x".repeat(1_000_000)));
            producer.send(sent);
            java.util.Enumeration<?> browsed = new Browsed(session.createBrowser(client.queue(session)));
            Expect.equal(4, java.util.Collections.list(browsed).size(), "browsed");
            try (MessageConsumer consumer = session.createConsumer(client.queue(session))) {
                for (int length : new int[] {6, 1_000_000}) {
                    Expect.equal(length, Client.take(consumer, 1).get(0).length(), "the length of a text");
                    byte[] found = new byte[body.length];
                    ((BytesMessage) consumer.receive(Client.PATIENCE)).readBytes(found);
                    Expect.equal(body, found, "the bytes");
                }
            }
        }
    }

    /** An idle connection outlasts its inactivity duration. The acceptor has a short initial delay. */
    static void keepAlive(Client client) throws JMSException {
        Session session = Client.auto(client.connect(Map.of("wireFormat.maxInactivityDuration", 3_000, "jms.prefetchPolicy.all", 0)));
        MessageConsumer consumer = session.createConsumer(client.queue(session));
        Expect.equal(null, consumer.receive(6_500), "while idle");
        Client.sendNumbers(session, client.queue(session), 1);
        Expect.equal(List.of("0"), Client.take(consumer, 1), "afterwards");
    }

    /** A resource adapter removes a pooled connection's identity, and logs in again on the same socket. */
    static void reuse(Client client) throws JMSException {
        ActiveMQConnection connection = (ActiveMQConnection) client.connectAs("first tenant");
        Client.auto(connection).createTemporaryQueue();
        connection.doCleanup(true);
        client.connectAs("first tenant");
        connection.setClientID("second tenant");
        connection.start();
        Session session = Client.auto(connection);
        Client.sendNumbers(session, client.queue(session), 1);
        Expect.equal(List.of("0"), Client.take(session.createConsumer(client.queue(session)), 1), "after the second login");
    }

    /** The broker requires a login, forbids `forbidden`, and fails sends to the full `q.exceptions`. */
    static void exceptions(Client client) throws Exception {
        is(JMSSecurityException.class, Expect.refused(() -> client.connectWith("wrong"), "a wrong password"));
        Connection connection = client.connectAs(client.scenario);
        is(InvalidClientIDException.class, Expect.refused(() -> client.connectAs(client.scenario), "a client id twice"));
        Session session = Client.auto(connection);
        is(JMSSecurityException.class, Expect.refused(() -> session.createProducer(session.createQueue("forbidden")), "a producer"));
        is(JMSSecurityException.class, Expect.refused(() -> session.createConsumer(session.createQueue("forbidden")), "a consumer"));
        MessageProducer producer = session.createProducer(client.queue(session));
        is(ResourceAllocationException.class, Expect.refused(() -> {
            for (int number = 0; number < 100; number++) {
                producer.send(session.createTextMessage("x".repeat(20_000)));
            }
        }, "a full address"));
        CompletableFuture<JMSException> reported = new CompletableFuture<>();
        connection.setExceptionListener(reported::complete);
        producer.setDeliveryMode(DeliveryMode.NON_PERSISTENT);
        producer.send(session.createTextMessage("asynchronous"));
        is(ResourceAllocationException.class, reported.get(Client.PATIENCE, TimeUnit.MILLISECONDS));
    }

    private static void is(Class<?> expected, JMSException found) {
        Expect.that(expected.isInstance(found), "expected " + expected.getName() + ", found " + found);
    }
}
