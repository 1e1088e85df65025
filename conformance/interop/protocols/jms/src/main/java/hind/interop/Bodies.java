// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.Enumeration;
import java.util.Map;
import java.util.zip.CRC32;
import javax.jms.BytesMessage;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Queue;
import javax.jms.QueueBrowser;
import javax.jms.Session;
import javax.jms.TextMessage;

/** Bodies that are streamed and in no memory as a whole. */
final class Bodies {
    private static final long SIZE = 100L * 1024 * 1024;

    private Bodies() {
    }

    static void streamed(Client client) throws JMSException {
        stream(client, Map.of());
    }

    static void compressed(Client client) throws JMSException {
        stream(client, Map.of("compressLargeMessage", true));
    }

    /** A browser reads the large bodies it passes, and they stay. */
    static void browsed(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        Queue queue = client.queue(session);
        Numbers sent = new Numbers();
        BytesMessage large = session.createBytesMessage();
        large.setObjectProperty(Factory.INPUT_STREAM, sent);
        MessageProducer producer = session.createProducer(queue);
        producer.send(session.createTextMessage("before"));
        producer.send(large);
        producer.send(session.createTextMessage("x".repeat(1_000_000)));
        producer.send(session.createTextMessage("after"));
        try (QueueBrowser browser = session.createBrowser(queue)) {
            Enumeration<?> messages = new Browsed(browser);
            Expect.equal("before", ((TextMessage) messages.nextElement()).getText(), "first");
            BytesMessage found = (BytesMessage) messages.nextElement();
            Expect.equal(SIZE, found.getBodyLength(), "length");
            byte[] start = new byte[200_000];
            Expect.equal(start.length, found.readBytes(start), "bytes of the beginning");
            Expect.equal(1_000_000, ((TextMessage) messages.nextElement()).getText().length(), "large text");
            Expect.equal("after", ((TextMessage) messages.nextElement()).getText(), "last");
            Expect.that(!messages.hasMoreElements(), "more than was sent");
        }
        MessageConsumer consumer = session.createConsumer(queue);
        Expect.equal("before", ((TextMessage) consumer.receive(Client.PATIENCE)).getText(), "first consumed");
        Sum read = new Sum();
        consumer.receive(Client.PATIENCE).setObjectProperty(Factory.SAVE_STREAM, read);
        Expect.equal(sent.sum.getValue(), read.sum.getValue(), "checksum");
        Expect.equal(2, Client.take(consumer, 2).size(), "consumed after browsing");
    }

    private static void stream(Client client, Map<String, Object> options) throws JMSException {
        Session session = Client.auto(client.connect(options));
        BytesMessage message = session.createBytesMessage();
        Numbers sent = new Numbers();
        message.setObjectProperty(Factory.INPUT_STREAM, sent);
        session.createProducer(client.queue(session)).send(message);
        BytesMessage found = (BytesMessage) session.createConsumer(client.queue(session)).receive(Client.PATIENCE);
        Expect.that(found != null, "no message");
        Sum read = new Sum();
        found.setObjectProperty(Factory.SAVE_STREAM, read);
        Expect.equal(SIZE, read.bytes, "bytes");
        Expect.equal(sent.sum.getValue(), read.sum.getValue(), "checksum");
    }

    /** So many bytes, which repeat enough for compression to show. */
    private static final class Numbers extends InputStream {
        private final CRC32 sum = new CRC32();
        private long at;

        @Override
        public int read() {
            byte[] one = new byte[1];
            return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
        }

        @Override
        public int read(byte[] into, int from, int length) {
            int count = (int) Math.min(length, SIZE - at);
            if (count <= 0) {
                return -1;
            }
            for (int index = 0; index < count; index++) {
                long place = at + index;
                into[from + index] = (byte) (place * place >> 9);
            }
            sum.update(into, from, count);
            at += count;
            return count;
        }
    }

    private static final class Sum extends OutputStream {
        private final CRC32 sum = new CRC32();
        private long bytes;

        @Override
        public void write(int one) throws IOException {
            write(new byte[] {(byte) one}, 0, 1);
        }

        @Override
        public void write(byte[] from, int start, int length) {
            sum.update(from, start, length);
            bytes += length;
        }
    }
}
