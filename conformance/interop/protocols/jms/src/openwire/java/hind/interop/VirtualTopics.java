// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.List;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.Session;

/** Virtual topics, on an acceptor with `virtualTopicConsumerWildcards=Consumer.*.>;2,Aware.*.>;2;selectorAware=true`. */
final class VirtualTopics {
    private VirtualTopics() {
    }

    /** Each consumer queue keeps a copy, also without consumers; a selector is stored only where it is `selectorAware`. */
    static void queues(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        for (String queue : List.of("Consumer.A", "Consumer.B", "Aware.C")) {
            session.createConsumer(session.createQueue(queue + ".VirtualTopic.Orders"), "number > 0").close();
        }
        MessageConsumer wildcard = session.createConsumer(session.createQueue("Consumer.W.VirtualTopic.>"));
        Client.sendNumbers(session, session.createTopic("VirtualTopic.Orders"), 2);
        for (String queue : List.of("Consumer.A", "Consumer.B")) {
            MessageConsumer consumer = session.createConsumer(session.createQueue(queue + ".VirtualTopic.Orders"));
            Expect.equal(List.of("0", "1"), Client.take(consumer, 2), queue);
        }
        MessageConsumer aware = session.createConsumer(session.createQueue("Aware.C.VirtualTopic.Orders"));
        Expect.equal(List.of("1"), Client.take(aware, 1), "the selector-aware queue");
        Expect.equal(List.of("0", "1"), Client.take(wildcard, 2), "the wildcard queue");
    }
}
