// SPDX-License-Identifier: Apache-2.0
import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.jms.JMSContext;
import jakarta.jms.Message;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory;

/** Prints each reading with the name of its device. */
public class Service {
    private static final String URL =
        "tcp://localhost:61617?sslEnabled=true&trustStorePath=hind-instance/keys/authority.p12&trustStorePassword=secret";

    public static void main(String[] arguments) throws Exception {
        var password = Files.readString(Path.of("hind-instance/keys/service.password")).strip();
        try (var factory = new ActiveMQConnectionFactory(URL);
             var context = factory.createContext("service", password, JMSContext.SESSION_TRANSACTED)) {
            var consumer = context.createConsumer(context.createQueue("readings"));
            for (Message message; (message = consumer.receive()) != null; ) {
                var body = message.getBody(byte[].class); // null for an empty payload
                var reading = body == null ? "" : new String(body, UTF_8);
                System.out.println(message.getStringProperty("JMSXUserID") + " reports " + reading);
                context.commit();
            }
        }
    }
}
