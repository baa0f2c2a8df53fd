package io.github.keyraft.revocations;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;

/** A node that answers as a test tells it to, also in ways that a real one never would. */
public final class ScriptedNode implements AutoCloseable {
    /** Trusts the key "k1" of {@link Tokens#ISSUER}, and revokes the token "gone". */
    public static final String PAGE = """
            {"cursor": "a+b", "revocations": [{"seq": 20, "tenant": "default", "kind": "token", "target": "gone"}],
             "issuers": {"https://sts.example.com": {"tenant": "default", "keys": ["k1"]}}, "fresh_ms": 3600000}""";

    /** The queries of the requests so far. */
    public final List<String> polls = new CopyOnWriteArrayList<>();
    public final List<String> signOffs = new CopyOnWriteArrayList<>();
    public final Path credentialFile;
    public volatile HttpHandler answer = reply(200, PAGE);
    public volatile HttpHandler formerAnswer = reply(200, "{}");
    private final HttpServer server;

    public ScriptedNode() {
        try {
            credentialFile = Files.writeString(Files.createTempFile("keyraft", ".credential"), "secret\n");
            server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        server.createContext("/gateway/v1/feed", exchange -> {
            boolean isPoll = exchange.getRequestMethod().equals("GET");
            (isPoll ? polls : signOffs).add(exchange.getRequestURI().getRawQuery());
            (isPoll ? answer : reply(200, "{}")).handle(exchange);
        });
        server.createContext("/gateway/v1/feed/former", exchange -> formerAnswer.handle(exchange));
        server.start();
    }

    public static HttpHandler reply(int status, String body) {
        return exchange -> {
            try (exchange) {
                exchange.sendResponseHeaders(status, 0);
                exchange.getResponseBody().write(body.getBytes(UTF_8));
            }
        };
    }

    /** Serves a variant of {@link #PAGE} under a new cursor, and returns when the follower has confirmed it. */
    public void serveUntilConfirmed(String page) {
        var confirmed = new CompletableFuture<Void>();
        String cursor = UUID.randomUUID().toString();
        answer = exchange -> {
            if (exchange.getRequestURI().getRawQuery().endsWith("cursor=" + cursor)) {
                confirmed.complete(null);
            }
            reply(200, page.replace("a+b", cursor)).handle(exchange);
        };
        confirmed.orTimeout(2, TimeUnit.MINUTES).join();
    }

    public void serve(String path, String json) {
        server.createContext(path, exchange -> {
            exchange.getResponseHeaders().set("Content-Type", "application/json");
            reply(200, json).handle(exchange);
        });
    }

    public String url() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    @Override
    public void close() throws IOException {
        server.stop(0);
        Files.delete(credentialFile);
    }
}
