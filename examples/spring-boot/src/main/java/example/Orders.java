// SPDX-License-Identifier: Apache-2.0
package example;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.jms.core.JmsTemplate;

/** Sends one message to the queue {@code orders}, and prints all that arrive there. */
@SpringBootApplication
public class Orders {
    public static void main(String[] arguments) {
        SpringApplication.run(Orders.class, arguments).getBean(JmsTemplate.class).convertAndSend("orders", "first order");
    }

    @JmsListener(destination = "orders")
    void receive(String order) {
        System.out.println("Received: " + order);
    }
}
