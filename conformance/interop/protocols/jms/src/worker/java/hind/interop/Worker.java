// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.io.IOException;
import javax.jms.Connection;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.Session;

/** Arguments: URL, queue, and `true` for transactions. At its first message, it hangs until its input ends. */
public final class Worker {
    private Worker() {
    }

    public static void main(String[] arguments) throws JMSException, IOException {
        boolean transacted = Boolean.parseBoolean(arguments[2]);
        try (Connection connection = Provider.factory(arguments[0]).createConnection("a", "a")) {
            Session session = connection.createSession(transacted, transacted ? Session.SESSION_TRANSACTED : Session.CLIENT_ACKNOWLEDGE);
            MessageConsumer consumer = session.createConsumer(session.createQueue(arguments[1]));
            connection.start();
            while (true) {
                try {
                    Message message = consumer.receive();
                    if (message == null) {
                        continue;
                    }
                    System.in.readAllBytes();
                    if (transacted) {
                        session.commit();
                    } else {
                        message.acknowledge();
                    }
                } catch (JMSException interrupted) {
                    // A reconnect fails the work that was open, and the message comes again.
                    System.out.println(interrupted);
                }
            }
        }
    }
}
