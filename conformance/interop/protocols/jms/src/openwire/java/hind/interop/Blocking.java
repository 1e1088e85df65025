// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import javax.jms.BytesMessage;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;

/** A blocked producer whose own connection empties the address. The queues `q.blocked-*` hold 300 KB. */
final class Blocking {
    private static final int MESSAGES = 100;

    private Blocking() {
    }

    static void synchronous(Client client) throws Exception {
        consumeBeside(client, Map.of(), false);
    }

    static void windowed(Client client) throws Exception {
        consumeBeside(client, Map.of("jms.useAsyncSend", true, "jms.producerWindowSize", 100_000), false);
    }

    /** The consumer commits each message together with a send to another queue. */
    static void relay(Client client) throws Exception {
        consumeBeside(client, Map.of(), true);
    }

    private static void consumeBeside(Client client, Map<String, Object> options, boolean relays) throws Exception {
        Connection connection = client.connect(options);
        Session sending = Client.auto(connection);
        MessageProducer producer = sending.createProducer(client.queue(sending));
        AtomicInteger sent = new AtomicInteger();
        CompletableFuture<Void> done = CompletableFuture.runAsync(() -> {
            try {
                for (; sent.get() < MESSAGES; sent.incrementAndGet()) {
                    BytesMessage message = sending.createBytesMessage();
                    message.writeBytes(new byte[20_000]);
                    message.setIntProperty("number", sent.get());
                    producer.send(message);
                }
            } catch (JMSException error) {
                throw new IllegalStateException(error);
            }
        });
        // Being blocked shows only as a lack of progress.
        for (int last = -1; sent.get() != last || last < 10; Thread.sleep(200)) {
            last = sent.get();
        }
        Expect.that(sent.get() < MESSAGES, "the producer was never blocked");
        Session session = connection.createSession(relays, Session.AUTO_ACKNOWLEDGE);
        MessageConsumer consumer = session.createConsumer(client.queue(session));
        for (int number = 0; number < MESSAGES; number++) {
            Message message = consumer.receive(Client.PATIENCE);
            Expect.equal(number, message == null ? null : message.getIntProperty("number"), "the next message");
            if (relays) {
                Client.sendNumbers(session, client.otherQueue(session), 1);
                session.commit();
            }
        }
        done.get(Client.PATIENCE, TimeUnit.MILLISECONDS);
    }
}
