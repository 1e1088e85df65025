// SPDX-License-Identifier: Apache-2.0
import org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory;

/** Sends one message to a topic, and knows nothing of tracing. Arguments: URL, user, password, topic. */
public class Producer {
    public static void main(String[] arguments) throws Exception {
        try (var connection = new ActiveMQConnectionFactory(arguments[0]).createConnection(arguments[1], arguments[2])) {
            var session = connection.createSession();
            session.createProducer(session.createTopic(arguments[3])).send(session.createTextMessage("traced"));
        }
    }
}
