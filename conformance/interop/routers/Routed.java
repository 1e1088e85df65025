// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.InputStreamReader;
import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import javax.jms.Session;

/** For each line "PROTOCOL URL CLIENT_ID QUEUE", connects and sends one message from each of two sessions. */
public class Routed {
    public static void main(String[] arguments) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            try (Connection connection = factory(words[0], words[1], words[2]).createConnection("a", "a")) {
                for (int number = 0; number < 2; number++) {
                    Session session = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
                    session.createProducer(session.createQueue(words[3])).send(session.createTextMessage("routed"));
                }
            } catch (Exception failure) {
                System.out.println(("failed: " + failure + "; " + failure.getCause()).replace('\n', ' '));
                continue;
            }
            System.out.println("done");
        }
        System.exit(0);
    }

    private static ConnectionFactory factory(String protocol, String url, String clientId) {
        if (protocol.equals("core")) {
            var factory = new org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory(url);
            factory.setClientID(clientId);
            return factory;
        }
        if (protocol.equals("amqp")) {
            var factory = new org.apache.qpid.jms.JmsConnectionFactory(url);
            factory.setClientID(clientId);
            return factory;
        }
        var factory = new org.apache.activemq.ActiveMQConnectionFactory(url);
        factory.setClientID(clientId);
        return factory;
    }
}
