// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import javax.jms.BytesMessage;
import javax.jms.DeliveryMode;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.MapMessage;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.ObjectMessage;
import javax.jms.Session;
import javax.jms.StreamMessage;
import javax.jms.TextMessage;

/** Every type of message, with headers and properties of every type. */
final class Messages {
    private static final String TEXT = "gr\u00fc\u00dfe \u20ac \ud83d\ude00 \u0000 end";

    private Messages() {
    }

    static void onQueue(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        everyType(session, client.queue(session), DeliveryMode.PERSISTENT);
        everyType(session, client.queue(session), DeliveryMode.NON_PERSISTENT);
    }

    static void onTopic(Client client) throws JMSException {
        Session session = Client.auto(client.connect());
        everyType(session, client.topic(session), DeliveryMode.PERSISTENT);
    }

    private static void everyType(Session session, Destination to, int mode) throws JMSException {
        MessageConsumer consumer = session.createConsumer(to);
        MessageProducer producer = session.createProducer(to);
        producer.setDeliveryMode(mode);
        List<Message> sent = all(session);
        for (Message message : sent) {
            describe(session, message);
            producer.send(message);
        }
        for (Message message : sent) {
            Message found = consumer.receive(Client.PATIENCE);
            Expect.that(found != null, "a message is missing");
            Expect.equal(content(message), content(found), "content");
            Expect.equal(message.getJMSMessageID(), found.getJMSMessageID(), "message id");
            Expect.equal(mode, found.getJMSDeliveryMode(), "delivery mode");
            Expect.equal(to.toString(), found.getJMSDestination().toString(), "destination");
            checkDescription(found);
        }
        consumer.close();
    }

    private static List<Message> all(Session session) throws JMSException {
        BytesMessage bytes = session.createBytesMessage();
        bytes.writeInt(7);
        bytes.writeUTF("bytes");
        bytes.writeDouble(0.5);
        MapMessage map = session.createMapMessage();
        map.setString("text", TEXT);
        map.setBytes("bytes", new byte[] {1, 2, 3});
        map.setChar("char", 'x');
        map.setLong("long", Long.MIN_VALUE);
        map.setString("null", null);
        StreamMessage stream = session.createStreamMessage();
        stream.writeBoolean(true);
        stream.writeString(TEXT);
        stream.writeFloat(1.5f);
        stream.writeBytes(new byte[] {9});
        return List.of(session.createMessage(), session.createTextMessage(TEXT), session.createTextMessage(),
            session.createTextMessage("x".repeat(300_000)), bytes, map, stream, session.createObjectMessage(new ArrayList<>(List.of("a", 1))));
    }

    private static Object content(Message message) throws JMSException {
        if (message instanceof TextMessage text) {
            return text.getText();
        } else if (message instanceof BytesMessage bytes) {
            bytes.reset();
            return Arrays.asList(bytes.getBodyLength(), bytes.readInt(), bytes.readUTF(), bytes.readDouble());
        } else if (message instanceof MapMessage map) {
            return Arrays.asList(map.getString("text"), map.getBytes("bytes")[2], map.getChar("char"), map.getLong("long"),
                map.getString("null"), map.itemExists("null"), map.itemExists("other"));
        } else if (message instanceof StreamMessage stream) {
            stream.reset();
            return Arrays.asList(stream.readBoolean(), stream.readString(), stream.readFloat(), ((byte[]) stream.readObject())[0]);
        } else if (message instanceof ObjectMessage object) {
            return object.getObject();
        }
        return "no body";
    }

    private static void describe(Session session, Message message) throws JMSException {
        message.setJMSCorrelationID("correlation");
        message.setJMSType("kind");
        message.setJMSReplyTo(session.createQueue("q.replies"));
        message.setBooleanProperty("boolean", true);
        message.setByteProperty("byte", (byte) -1);
        message.setShortProperty("short", (short) 300);
        message.setIntProperty("int", 70_000);
        message.setLongProperty("long", 5_000_000_000L);
        message.setFloatProperty("float", 0.25f);
        message.setDoubleProperty("double", -0.1);
        message.setStringProperty("string", TEXT);
    }

    private static void checkDescription(Message found) throws JMSException {
        Expect.equal("correlation", found.getJMSCorrelationID(), "correlation id");
        Expect.equal("kind", found.getJMSType(), "type");
        Expect.that(found.getJMSReplyTo().toString().contains("q.replies"), "reply to " + found.getJMSReplyTo());
        List<Object> expected = List.of(true, (byte) -1, (short) 300, 70_000, 5_000_000_000L, 0.25f, -0.1, TEXT);
        List<Object> properties = new ArrayList<>();
        for (String name : List.of("boolean", "byte", "short", "int", "long", "float", "double", "string")) {
            properties.add(found.getObjectProperty(name));
        }
        Expect.equal(expected, properties, "properties");
        Expect.equal(1, found.getIntProperty("JMSXDeliveryCount"), "delivery count");
        Expect.that(!found.getJMSRedelivered(), "redelivered");
    }
}
