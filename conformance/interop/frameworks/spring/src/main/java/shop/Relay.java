// SPDX-License-Identifier: Apache-2.0
package shop;

import java.net.InetSocketAddress;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Configuration;
import org.springframework.messaging.simp.config.MessageBrokerRegistry;
import org.springframework.messaging.simp.stomp.StompReactorNettyCodec;
import org.springframework.messaging.tcp.reactor.ReactorNettyTcpClient;
import org.springframework.web.socket.config.annotation.EnableWebSocketMessageBroker;
import org.springframework.web.socket.config.annotation.StompEndpointRegistry;
import org.springframework.web.socket.config.annotation.WebSocketMessageBrokerConfigurer;

/** Relays STOMP over WebSocket to the brokers, which it tries in turn. */
@Configuration
@EnableWebSocketMessageBroker
class Relay implements WebSocketMessageBrokerConfigurer {
    private final AtomicInteger attempts = new AtomicInteger();

    @Value("${relay.ports}")
    private int[] ports;

    @Value("${spring.artemis.user}")
    private String user;

    @Value("${spring.artemis.password}")
    private String password;

    @Override
    public void registerStompEndpoints(StompEndpointRegistry registry) {
        registry.addEndpoint("/stomp");
    }

    @Override
    public void configureMessageBroker(MessageBrokerRegistry registry) {
        registry.enableStompBrokerRelay("/topic")
            .setSystemLogin(user).setSystemPasscode(password)
            .setClientLogin(user).setClientPasscode(password)
            .setTcpClient(new ReactorNettyTcpClient<>(client -> client.remoteAddress(this::nextBroker), new StompReactorNettyCodec()));
    }

    private InetSocketAddress nextBroker() {
        return new InetSocketAddress("127.0.0.1", ports[attempts.getAndIncrement() % ports.length]);
    }
}
