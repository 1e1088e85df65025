// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import javax.jms.BytesMessage;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Queue;
import javax.jms.Session;

/** Addresses that are full: the names end in their policy, and broker.xml lets them have 300 KiB in memory. */
final class FullAddress {
    private static final int MESSAGES = 60;

    private FullAddress() {
    }

    /** The sender waits, and goes on when there is room; nothing is missing. */
    static void block(Client client) throws Exception {
        Session session = Client.auto(client.connect());
        Queue queue = client.queue(session);
        AtomicInteger sent = new AtomicInteger();
        CompletableFuture<Void> sending = CompletableFuture.runAsync(() -> {
            try {
                Session own = Client.auto(client.connect());
                MessageProducer producer = own.createProducer(queue);
                while (sent.get() < MESSAGES) {
                    producer.send(message(own));
                    sent.incrementAndGet();
                }
            } catch (JMSException error) {
                throw new IllegalStateException(error);
            }
        });
        int last = -1;
        while (sent.get() != last || last <= 0) {
            last = sent.get();
            Thread.sleep(500);
        }
        Expect.that(last < MESSAGES, "the sender was never held back");
        MessageConsumer consumer = session.createConsumer(queue);
        for (int number = 0; number < MESSAGES; number++) {
            Expect.that(consumer.receive(Client.PATIENCE) != null, "message " + number + " of " + MESSAGES + " did not come");
        }
        sending.get(Client.PATIENCE, TimeUnit.MILLISECONDS);
    }

    /** The sender is refused, and what it was told is sent is there. */
    static void fail(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        Queue queue = client.queue(session);
        MessageProducer producer = session.createProducer(queue);
        AtomicInteger sent = new AtomicInteger();
        Expect.refused(() -> {
            while (sent.get() < MESSAGES) {
                producer.send(message(session));
                sent.incrementAndGet();
            }
        }, "a full address");
        MessageConsumer consumer = session.createConsumer(queue);
        for (int number = 0; number < sent.get(); number++) {
            Expect.that(consumer.receive(Client.PATIENCE) != null, "message " + number + " of " + sent + " did not come");
        }
        Expect.equal(null, consumer.receiveNoWait(), "one that was refused");
        // The client may have been refused credit, too, and says that with its next send.
        for (int attempt = 0; attempt < 2; attempt++) {
            try {
                producer.send(message(session));
                break;
            } catch (JMSException refusal) {
                Expect.equal(0, attempt, "refusals with room again");
            }
        }
        Expect.that(consumer.receive(Client.PATIENCE) != null, "with room again");
    }

    private static BytesMessage message(Session session) throws JMSException {
        BytesMessage message = session.createBytesMessage();
        message.writeBytes(new byte[20_000]);
        return message;
    }
}
