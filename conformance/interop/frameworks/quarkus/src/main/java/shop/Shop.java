// SPDX-License-Identifier: Apache-2.0
package shop;

import io.smallrye.mutiny.Uni;
import io.smallrye.reactive.messaging.MutinyEmitter;
import jakarta.ws.rs.POST;
import jakarta.ws.rs.Path;
import jakarta.ws.rs.PathParam;
import org.eclipse.microprofile.reactive.messaging.Channel;
import org.eclipse.microprofile.reactive.messaging.Incoming;
import org.eclipse.microprofile.reactive.messaging.Outgoing;

/** Takes orders by HTTP, and turns each into an invoice. */
@Path("/orders/{order}")
public class Shop {
    @Channel("new-orders")
    MutinyEmitter<String> orders;

    /** Succeeds once the broker has acknowledged the order. */
    @POST
    public Uni<String> order(@PathParam("order") String order) {
        return orders.send(order).replaceWith(order);
    }

    /** The order is accepted after the broker has accepted the invoice. */
    @Incoming("orders")
    @Outgoing("invoices")
    String process(String order) {
        return order;
    }
}
