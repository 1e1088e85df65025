// SPDX-License-Identifier: Apache-2.0
package shop;

import jakarta.jms.JMSException;
import jakarta.jms.Message;
import org.messaginghub.pooled.jms.JmsPoolConnectionFactory;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.ResponseEntity;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.jms.support.JmsHeaders;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

/** Takes orders by HTTP, and turns each into an invoice and a shipment in one transaction. */
@SpringBootApplication
@RestController
public class Shop {
    private final JmsTemplate jms;

    /** The parameter's type makes the start fail if Spring Boot has not configured the pool. */
    Shop(JmsPoolConnectionFactory pool) {
        jms = new JmsTemplate(pool);
        jms.setReceiveTimeout(5000);
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Shop.class, arguments);
    }

    /** Succeeds once the broker has acknowledged the order. */
    @PostMapping("/orders/{order}")
    String order(@PathVariable String order) {
        jms.convertAndSend("orders", order, message -> {
            message.setStringProperty("_AMQ_DUPL_ID", order);
            return message;
        });
        return order;
    }

    /** The first attempt at every tenth order fails between the two sends. */
    @JmsListener(destination = "orders", concurrency = "2")
    void process(String order, @Header(JmsHeaders.REDELIVERED) boolean redelivered) {
        jms.convertAndSend("invoices", order);
        if (order.endsWith("0") && !redelivered) {
            throw new IllegalStateException("Planned rollback of order " + order);
        }
        jms.convertAndSend("shipments", order);
    }

    @PostMapping("/quotes/{item}")
    ResponseEntity<String> request(@PathVariable String item) throws JMSException {
        Message reply = jms.sendAndReceive("quotes", session -> session.createTextMessage(item));
        return ResponseEntity.ofNullable(reply == null ? null : reply.getBody(String.class));
    }

    @JmsListener(destination = "quotes")
    String reply(String item) {
        return "price of " + item;
    }
}
