// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.List;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.Session;

/** Options that an OpenWire consumer appends to the name of its destination. */
final class ConsumerOptions {
    private ConsumerOptions() {
    }

    /** The first exclusive consumer gets everything, then the next one. */
    static void exclusive(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        String exclusive = client.queue(session).getQueueName() + "?consumer.exclusive=true";
        session.createConsumer(client.queue(session));
        MessageConsumer first = session.createConsumer(session.createQueue(exclusive));
        MessageConsumer second = session.createConsumer(session.createQueue(exclusive));
        Client.sendNumbers(session, client.queue(session), 6);
        Expect.equal(List.of("0", "1", "2"), Client.take(first, 3), "the first exclusive consumer");
        first.close();
        Expect.equal(List.of("3", "4", "5"), Client.take(second, 3), "the second exclusive consumer");
    }

    /** The address keeps its last two messages (`retroactive-message-count`). */
    static void retroactive(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        Client.sendNumbers(session, session.createTopic("retroactive"), 3);
        MessageConsumer late = session.createConsumer(session.createTopic("retroactive?consumer.retroactive=true"));
        Expect.equal(List.of("1", "2"), Client.take(late, 2), "the kept messages");
    }
}
