// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.Session;
import javax.jms.TextMessage;

/** Questions that clients of AMQP ask; `stories.py` has the other half. */
final class Amqp {
    private Amqp() {
    }

    /** Chosen by an application property; what JMS has no place for is seen, and said, by the names that Artemis gives it. */
    static void answer(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        Message question = session.createConsumer(client.queue(session), "colour = 'blue'").receive(Client.PATIENCE);
        Expect.that(question != null, "no question");
        Expect.that(question.getJMSMessageID() != null, "no JMSMessageID");
        Expect.equal("blue", question.getStringProperty("colour"), "an application property");
        Expect.equal("ID:AMQP_NO_PREFIX:blue-1", question.getStringProperty("NATIVE_MESSAGE_ID"), "the id that its sender gave it");
        Expect.equal("a/b", question.getStringProperty("JMS_AMQP_ContentType"), "content-type");
        Expect.equal("gzip", question.getStringProperty("JMS_AMQP_ContentEncoding"), "content-encoding");
        Expect.equal("g", question.getStringProperty("JMS_AMQP_ReplyToGroupID"), "reply-to-group-id");
        TextMessage answer = session.createTextMessage("this one");
        answer.setJMSCorrelationID(question.getStringProperty("NATIVE_MESSAGE_ID"));
        answer.setStringProperty("JMS_AMQP_ReplyToGroupID", "h");
        session.createProducer(client.otherQueue(session)).send(answer);
    }
}
