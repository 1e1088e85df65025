// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.lang.reflect.Field;
import java.util.Enumeration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import javax.jms.JMSException;
import javax.jms.QueueBrowser;

/**
 * The messages of a browser, without a race of ActiveMQ Classic's client. That client looks for a message and then for the end of the
 * browse, and drops the messages that arrive together with the end between the two. So it is asked only once it has either.
 */
final class Browsed implements Enumeration<Object> {
    private final Enumeration<?> messages;

    Browsed(QueueBrowser browser) throws JMSException {
        messages = browser.getEnumeration();
    }

    @Override
    public boolean hasMoreElements() {
        awaitMessageOrEnd();
        return messages.hasMoreElements();
    }

    @Override
    public Object nextElement() {
        awaitMessageOrEnd();
        return messages.nextElement();
    }

    private void awaitMessageOrEnd() {
        if (!messages.getClass().getName().equals("org.apache.activemq.ActiveMQQueueBrowser")) {
            return;
        }
        long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Client.PATIENCE);
        try {
            Field consumer = field("consumer");
            AtomicBoolean hasEnded = (AtomicBoolean) field("browseDone").get(messages);
            while (!hasEnded.get() && (int) consumer.getType().getMethod("getMessageSize").invoke(consumer.get(messages)) == 0) {
                Expect.that(System.nanoTime() < deadline, "a message or the end of the browse");
                LockSupport.parkNanos(100_000);
            }
        } catch (ReflectiveOperationException error) {
            throw new AssertionError("the client's browser has changed", error);
        }
    }

    private Field field(String name) throws NoSuchFieldException {
        Field field = messages.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }
}
