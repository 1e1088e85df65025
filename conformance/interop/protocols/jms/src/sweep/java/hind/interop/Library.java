// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import java.util.concurrent.CompletableFuture;
import javax.jms.CompletionListener;
import javax.jms.ConnectionFactory;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageProducer;
import javax.jms.XAConnectionFactory;
import org.apache.activemq.ActiveMQMessageProducer;
import org.apache.activemq.ActiveMQXAConnectionFactory;
import org.apache.activemq.AsyncCallback;
import org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory;
import org.apache.qpid.jms.JmsConnectionFactory;

/** What differs between the three clients. */
enum Library {
    CORE, QPID, OPENWIRE;

    ConnectionFactory factory(String url) {
        return switch (this) {
            case CORE -> new ActiveMQConnectionFactory(url);
            case QPID -> new JmsConnectionFactory(url);
            case OPENWIRE -> new org.apache.activemq.ActiveMQConnectionFactory(url);
        };
    }

    XAConnectionFactory xaFactory(String url) {
        return switch (this) {
            case CORE -> new ActiveMQConnectionFactory(url);
            case QPID -> throw new UnsupportedOperationException("Qpid JMS has no XA");
            case OPENWIRE -> new ActiveMQXAConnectionFactory(url);
        };
    }

    /** The URL of a connection that does not reconnect. */
    String plainUrl(int port) {
        return (this == QPID ? "amqp" : "tcp") + "://127.0.0.1:" + port;
    }

    /** Sends without waiting. The result is the broker's confirmation. */
    CompletableFuture<Void> sendAsynchronously(MessageProducer producer, Message message) throws JMSException {
        Confirmation confirmation = new Confirmation();
        if (producer instanceof ActiveMQMessageProducer openWire) {
            openWire.send(message, (AsyncCallback) confirmation);
        } else {
            producer.send(message, confirmation);
        }
        return confirmation;
    }

    private static final class Confirmation extends CompletableFuture<Void> implements CompletionListener, AsyncCallback {
        @Override
        public void onCompletion(Message message) {
            complete(null);
        }

        @Override
        public void onSuccess() {
            complete(null);
        }

        @Override
        public void onException(Message message, Exception error) {
            completeExceptionally(error);
        }

        @Override
        public void onException(JMSException error) {
            completeExceptionally(error);
        }
    }
}
