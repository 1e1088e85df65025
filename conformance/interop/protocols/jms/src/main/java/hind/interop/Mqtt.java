// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import javax.jms.BytesMessage;
import javax.jms.JMSException;
import javax.jms.MessageConsumer;
import javax.jms.Session;
import javax.jms.TextMessage;

/** Questions that clients of MQTT ask; `stories.py` has the other half. */
final class Mqtt {
    private Mqtt() {
    }

    /** Chosen by a user property, answered where and as the client of MQTT asked for it. */
    static void answer(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        MessageConsumer blue = session.createConsumer(client.queue(session), "colour = 'blue'");
        BytesMessage question = (BytesMessage) blue.receive(Client.PATIENCE);
        Expect.that(question != null, "no question");
        byte[] body = new byte[(int) question.getBodyLength()];
        question.readBytes(body);
        Expect.equal("which?", new String(body), "the question");
        Expect.equal("blue", question.getStringProperty("colour"), "a user property");
        Expect.equal("c-1", question.getJMSCorrelationID(), "the correlation data");
        TextMessage answer = session.createTextMessage("this one");
        answer.setJMSCorrelationID(question.getJMSCorrelationID());
        answer.setJMSReplyTo(client.queue(session));
        answer.setIntProperty("number", 42);
        session.createProducer(question.getJMSReplyTo()).send(answer);
    }
}
