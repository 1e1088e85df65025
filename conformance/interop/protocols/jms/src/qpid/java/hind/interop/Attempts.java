// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.JMSSecurityException;
import javax.jms.Queue;
import javax.jms.Session;
import javax.jms.TextMessage;
import org.apache.qpid.jms.JmsConnectionFactory;

/**
 * Tries what each line of the input says, `URL USER PASSWORD ACT NAME`, over a connection of its own, and answers with a line:
 * `done`, `refused` with the reason if that is security, or `failed`. A user `-` is none.
 */
public final class Attempts {
    private Attempts() {
    }

    public static void main(String[] arguments) throws IOException {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] words = line.split(" ");
            System.out.println(attempt(new JmsConnectionFactory(words[0]), words[1], words[2], words[3], words[4]));
            System.out.flush();
        }
    }

    private static String attempt(JmsConnectionFactory factory, String user, String password, String act, String name) {
        try (Connection connection = user.equals("-") ? factory.createConnection() : factory.createConnection(user, password)) {
            connection.setClientID("attempts-" + user);
            connection.start();
            act(connection.createSession(false, Session.AUTO_ACKNOWLEDGE), act, name);
            return "done";
        } catch (JMSException refused) {
            boolean isSecurity = refused instanceof JMSSecurityException;
            return (isSecurity ? "refused: " : "failed: " + refused.getClass().getSimpleName() + ": ") + refused.getMessage().replace('\n', ' ');
        }
    }

    private static void act(Session session, String act, String name) throws JMSException {
        Queue queue = session.createQueue(name);
        switch (act) {
            case "send" -> session.createProducer(queue).send(session.createTextMessage(name));
            case "consume" -> session.createConsumer(queue);
            case "browse" -> session.createBrowser(queue).getEnumeration().hasMoreElements();
            case "subscribe" -> {
                session.createDurableSubscriber(session.createTopic(name), "kept").close();
                session.unsubscribe("kept");
            }
            case "echo" -> {
                act(session, "send", name);
                Expect.equal(name, ((TextMessage) session.createConsumer(queue).receive(Client.PATIENCE)).getText(), "text");
            }
            case "ask" -> {
                act(session, "send", name + ".question");
                Expect.equal("answer", ((TextMessage) session.createConsumer(queue).receive(Client.PATIENCE)).getText(), "text");
            }
            default -> throw new IllegalArgumentException(act);
        }
    }
}
