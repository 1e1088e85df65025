// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import javax.jms.JMSException;
import javax.jms.Session;
import javax.jms.Topic;

/**
 * `Permitted FACTORY URL` tries what each line of the input says, `USER ACT NAME`, over a connection of its own. It answers
 * `done`, or `failed` with the exception. A user's password is its name.
 */
public final class Permitted {
    private Permitted() {
    }

    public static void main(String[] arguments) throws Exception {
        ConnectionFactory factory = (ConnectionFactory) Class.forName(arguments[0]).getConstructor(String.class).newInstance(arguments[1]);
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] words = line.split(" ");
            try (Connection connection = factory.createConnection(words[0], words[0])) {
                connection.setClientID(words[2]);
                connection.start();
                act(connection, words[1], words[2]);
                System.out.println("done");
            } catch (JMSException | ReflectiveOperationException | RuntimeException failure) {
                System.out.println(("failed: " + failure + ", " + failure.getCause()).replace('\n', ' '));
            }
            System.out.flush();
        }
        System.exit(0);
    }

    private static void act(Connection connection, String act, String name) throws JMSException, ReflectiveOperationException {
        Session session = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
        switch (act) {
            case "send" -> session.createProducer(session.createQueue(name)).send(session.createMessage());
            case "publish" -> session.createProducer(session.createTopic(name)).send(session.createMessage());
            case "consume" -> session.createConsumer(session.createQueue(name));
            case "browse" -> session.createBrowser(session.createQueue(name)).getEnumeration().hasMoreElements();
            case "subscribe" -> session.createConsumer(session.createTopic(name));
            case "share" -> session.createSharedConsumer(session.createTopic(name), "shared");
            case "keep" -> session.createDurableSubscriber(session.createTopic(name), "kept");
            case "unsubscribe" -> session.unsubscribe("kept");
            case "temporary" -> session.createTemporaryQueue();
            case "delete-temporary" -> session.createTemporaryQueue().delete();
            case "commit" -> {
                Session transacted = connection.createSession(true, Session.SESSION_TRANSACTED);
                transacted.commit();
                transacted.rollback();
            }
            case "remove-topic" -> {
                Topic topic = session.createTopic(name);
                connection.getClass().getMethod("destroyDestination", topic.getClass().getSuperclass()).invoke(connection, topic);
            }
            default -> throw new IllegalArgumentException(act);
        }
    }
}
