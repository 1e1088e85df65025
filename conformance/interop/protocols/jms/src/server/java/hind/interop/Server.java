// SPDX-License-Identifier: Apache-2.0
package hind.interop;

import org.apache.activemq.artemis.core.server.embedded.EmbeddedActiveMQ;
import org.apache.activemq.artemis.spi.core.security.ActiveMQJAASSecurityManager;

/** `Server BROKER_XML` runs Artemis from its libraries. SIGTERM stops it in order, with a scale-down if it has one. */
public final class Server {
    private Server() {
    }

    public static void main(String[] arguments) throws Exception {
        EmbeddedActiveMQ broker = new EmbeddedActiveMQ().setConfigResourcePath("file:" + arguments[0]);
        broker.setSecurityManager(new ActiveMQJAASSecurityManager("activemq"));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            try {
                broker.stop();
            } catch (Exception error) {
                error.printStackTrace();
            }
        }));
        broker.start();
        Thread.currentThread().join();
    }
}
