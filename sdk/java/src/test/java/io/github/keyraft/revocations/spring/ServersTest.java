package io.github.keyraft.revocations.spring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.jose.jwk.JWKSet;
import com.nimbusds.jose.jwk.RSAKey;
import com.nimbusds.jose.jwk.gen.RSAKeyGenerator;
import io.github.keyraft.revocations.Follower;
import io.github.keyraft.revocations.ScriptedNode;
import io.github.keyraft.revocations.Tokens;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.http.ResponseEntity;
import org.springframework.security.authorization.AuthorizationDecision;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.ModelAttribute;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestPart;
import org.springframework.web.bind.annotation.RestController;

/** Revokes tokens in the middle of requests to Tomcat and Netty. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
abstract class ServersTest {
    static final String MAIN = "local.server.port";
    static final String MANAGEMENT = "local.management.port";

    final ScriptedNode node = new ScriptedNode();
    final List<String> handled = new CopyOnWriteArrayList<>();
    ConfigurableApplicationContext context;
    RSAKey key;
    volatile String tokenId;
    volatile CompletableFuture<Void> admitted;
    volatile CompletableFuture<Void> revoked;

    record Form(String value) {}

    @RestController
    abstract static class Application {
        @Autowired ServersTest test;

        AuthorizationDecision admit() {
            test.admitted.complete(null);
            return new AuthorizationDecision(true);
        }

        @PostMapping("/json")
        void takeJson(@RequestBody Form form) {
            test.handled.add(form.value());
        }

        @PostMapping("/text")
        void takeText(@RequestBody(required = false) String text) {
            test.handled.add(text);
        }

        @PostMapping("/form")
        void takeForm(@ModelAttribute Form form) {
            test.handled.add(form.value());
        }

        @PostMapping("/parts")
        void takePart(@RequestPart String value) {
            test.handled.add(value);
        }

        @GetMapping("/entity")
        CompletableFuture<ResponseEntity<Void>> answerLater() {
            return test.revoked.thenApply(done -> ResponseEntity.status(302).header("Location", "/late").build());
        }
    }

    void start(String type, Class<?> application) throws Exception {
        key = new RSAKeyGenerator(2048).keyID("k1").algorithm(JWSAlgorithm.RS256).generate();
        node.serve("/keys", new JWKSet(key).toString());
        context = new SpringApplicationBuilder(application)
                .initializers(starting -> starting.getBeanFactory().registerSingleton("test", this))
                .properties("spring.main.web-application-type=" + type, "spring.main.banner-mode=off")
                .properties("server.address=127.0.0.1", "server.port=0", "management.server.address=127.0.0.1", "management.server.port=0")
                .properties("management.endpoints.web.exposure.include=loggers")
                .properties("spring.security.oauth2.resourceserver.jwt.jwk-set-uri=" + node.url() + "/keys")
                .properties("keyraft.nodes=" + node.url(), "keyraft.credential-file=" + node.credentialFile).run();
    }

    @AfterAll
    void stop() throws IOException {
        try (node) {
            context.close();
        }
    }

    @Test
    void refusesLateJson() throws Exception {
        expectOnlyTimelyUpload(MAIN, "/json", "application/json", "{\"value\": \"1\"}");
    }

    @Test
    void refusesTheLateEndOfABody() throws Exception {
        handled.clear();
        try (var socket = open(MAIN, "POST /text", "Content-Type: text/plain\r\nTransfer-Encoding: chunked\r\n")) {
            revoke();
            socket.getOutputStream().write("0\r\n\r\n".getBytes(UTF_8));
            expectStatus("401", socket);
        }
        assertEquals(List.of(), handled);
    }

    @Test
    void refusesAWebSocketInAnyUpgradeHeader() throws Exception {
        try (var socket = open(MAIN, "GET /nothing", "Upgrade: other\r\nUpgrade: websocket\r\n")) {
            expectStatus("401", socket);
        }
    }

    @Test
    void refusesALateForm() throws Exception {
        expectOnlyTimelyUpload(MAIN, "/form", "application/x-www-form-urlencoded", "value=1");
    }

    @Test
    void refusesLateParts() throws Exception {
        expectOnlyTimelyUpload(MAIN, "/parts", "multipart/form-data; boundary=b",
                "--b\r\nContent-Disposition: form-data; name=\"value\"; filename=\"f\"\r\n\r\n1\r\n--b--\r\n");
    }

    @Test
    void refusesALateUploadToTheManagementPort() throws Exception {
        expectOnlyTimelyUpload(MANAGEMENT, "/actuator/loggers/example", "application/json", "{}");
    }

    @ParameterizedTest
    @ValueSource(strings = {"/redirect", "/header", "/entity"})
    void withholdsLateHeaders(String path) throws Exception {
        try (var socket = open(MAIN, "GET " + path, "")) {
            revoke();
            String response = expectStatus("401", socket);
            assertFalse(response.contains("late"), response);
        }
    }

    @Test
    void doesNotLetACutDownloadLookComplete() throws Exception {
        expectCut("/download");
    }

    @ParameterizedTest
    @ValueSource(strings = {MAIN, MANAGEMENT})
    @Order(Integer.MAX_VALUE) // the follower stays closed
    void answers503WhileStale(String port) throws Exception {
        context.getBean(Follower.class).close();
        try (var socket = open(port, "GET /actuator/loggers", "")) {
            expectStatus("503", socket);
        }
    }

    void expectOnlyTimelyUpload(String port, String path, String type, String body) throws Exception {
        String headers = "Content-Type: %s\r\nContent-Length: %d\r\n".formatted(type, body.length());
        try (var socket = open(port, "POST " + path, headers)) {
            socket.getOutputStream().write(body.getBytes(UTF_8));
            expectStatus("2", socket);
        }
        handled.clear();
        try (var socket = open(port, "POST " + path, headers)) {
            revoke();
            socket.getOutputStream().write(body.getBytes(UTF_8));
            expectStatus("401", socket);
        }
        assertEquals(List.of(), handled);
    }

    void expectCut(String path) throws Exception {
        try (var socket = open(MAIN, "GET " + path, "")) {
            socket.getInputStream().read(); // the response has begun
            revoke();
            String response = new String(socket.getInputStream().readAllBytes(), UTF_8);
            assertTrue(response.endsWith("5\r\nearly\r\n"), response); // without the empty chunk that means success
        }
    }

    String expectStatus(String prefix, Socket socket) throws IOException {
        var received = new ByteArrayOutputStream();
        try {
            socket.getInputStream().transferTo(received);
        } catch (SocketException reset) {
            // A server that refuses a request before it has read the body ends its answer with a reset.
            assertTrue(received.size() > 0, reset::toString);
        }

        String response = received.toString(UTF_8);
        assertTrue(response.startsWith("HTTP/1.1 " + prefix), response);
        return response;
    }

    /** Sends the head of a request with a new token. */
    Socket open(String port, String request, String headers) throws Exception {
        tokenId = UUID.randomUUID().toString();
        admitted = new CompletableFuture<>();
        revoked = new CompletableFuture<>();
        var socket = new Socket("127.0.0.1", context.getEnvironment().getRequiredProperty(port, int.class));
        socket.setSoTimeout(120_000);
        String head = "%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nAuthorization: Bearer %s\r\n%s\r\n";
        socket.getOutputStream().write(head.formatted(request, Tokens.sign(key, Tokens.claims(tokenId)), headers).getBytes(UTF_8));
        return socket;
    }

    void revoke() throws Exception {
        admitted.get(2, TimeUnit.MINUTES);
        node.serveUntilConfirmed(ScriptedNode.PAGE.replace("gone", tokenId));
        revoked.complete(null);
    }
}
