// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.TextMessage;

/** A connection that is cut again and again: its sessions go on over the next one. */
final class Cuts {
    private static final long SECONDS = Long.getLong("hind.cuts.seconds", 60);
    /** The scenario sends at least so many messages, even if that takes longer than `SECONDS`. */
    private static final int MESSAGES_MIN = 100;
    /** A client whose connection is cut while it asks for its session notices only by `callTimeout`, 30 s if not given. */
    private static final Map<String, Object> OPTIONS =
        Map.of("confirmationWindowSize", 1024 * 1024, "reconnectAttempts", -1, "retryInterval", 20, "callTimeout", 2000);

    private Cuts() {
    }

    /** Somebody between client and broker cuts every connection each second; every message arrives once, in order. */
    static void underLoad(Client client) throws Exception {
        run(client, false);
    }

    /** The same when the client recreates its sessions: a message may come again, but none is left out. */
    static void recreating(Client client) throws Exception {
        run(client, true);
    }

    private static void run(Client client, boolean mayRepeat) throws Exception {
        Session session = Client.auto(client.connect(OPTIONS));
        Session receiving = Client.auto(client.connect(OPTIONS));
        MessageConsumer consumer = receiving.createConsumer(client.queue(receiving));
        CompletableFuture<Integer> received = CompletableFuture.supplyAsync(() -> receive(consumer, mayRepeat));
        MessageProducer producer = session.createProducer(client.queue(session));
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(SECONDS);
        int sent = 0;
        while ((System.nanoTime() < end || sent < MESSAGES_MIN) && !received.isDone()) {
            send(session, producer, Integer.toString(sent++));
        }
        send(session, producer, "end");
        Expect.equal(sent, received.get(Client.PATIENCE, TimeUnit.MILLISECONDS), "messages");
        System.out.println("        " + sent + " messages");
    }

    /** Until it is confirmed; the duplicate id keeps it from being there twice. */
    private static void send(Session session, MessageProducer producer, String text) throws JMSException {
        Message message = session.createTextMessage(text);
        message.setStringProperty(Factory.DUPLICATE_ID, text);
        for (int attempt = 0; ; attempt++) {
            try {
                producer.send(message);
                return;
            } catch (JMSException error) {
                if (attempt == 20) {
                    throw error;
                }
            }
        }
    }

    private static int receive(MessageConsumer consumer, boolean mayRepeat) {
        try {
            for (int number = 0; ; ) {
                TextMessage message = (TextMessage) consumer.receive(Client.PATIENCE);
                Expect.that(message != null, "message " + number + " did not come");
                if (message.getText().equals("end")) {
                    return number;
                }
                if (!mayRepeat || Integer.parseInt(message.getText()) >= number) {
                    Expect.equal(Integer.toString(number++), message.getText(), "the next message");
                }
            }
        } catch (JMSException error) {
            throw new IllegalStateException(error);
        }
    }
}
