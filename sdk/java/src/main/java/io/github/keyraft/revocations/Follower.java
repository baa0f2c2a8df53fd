package io.github.keyraft.revocations;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.github.keyraft.revocations.Revocations.Moment;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.UncheckedIOException;
import java.lang.System.Logger.Level;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeoutException;
import tools.jackson.core.JacksonException;

/**
 * Follows Keyraft's revocation feed on a daemon thread, and checks tokens against it in memory. It is safe for concurrent use,
 * and a process needs only one. Receipts trust that you call {@link #check} at every use of a token.
 */
public final class Follower implements AutoCloseable {
    private static final System.Logger LOG = System.getLogger(Follower.class.getName());

    private final Revocations revocations = new Revocations();
    private final FormerTokens formerTokens = new FormerTokens(revocations);
    private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Thread thread = Thread.ofPlatform().name("keyraft-follower").daemon().unstarted(this::follow);
    private final CountDownLatch firstOutcome = new CountDownLatch(1);
    private final List<String> nodes;
    private final Path credentialFile;
    private final String pathAndQuery;
    private final long timeoutMillis;
    private final boolean isSandbox;
    private volatile int current; // index in nodes
    private volatile boolean closed;

    private Follower(Options options) {
        credentialFile = Path.of(options.credentialFile());
        try {
            readCredential();
        } catch (IOException e) {
            throw new UncheckedIOException("keyraft: cannot read the credential file", e);
        }
        nodes = options.nodes();
        isSandbox = options.sandbox();
        timeoutMillis = Math.min(5000, options.bound().toMillis() / 2);
        boolean isUnbounded = options.linger().compareTo(Duration.ofDays(365)) > 0;
        pathAndQuery = "/gateway/v1/feed?instance=%s&process=%s&kinds=%s&bound_ms=%s&linger_ms=%s".formatted(options.instance(),
                UUID.randomUUID(), Revocations.KINDS, options.bound().toMillis(), isUnbounded ? "unbounded" : options.linger().toMillis());
    }

    /**
     * Starts a follower, and waits until it has the revocations, every node has failed, or the bound has passed.
     * In the last two cases it keeps trying, and refuses all tokens meanwhile.
     *
     * @throws UncheckedIOException if the credential file cannot be read
     * @throws IllegalArgumentException if that file holds no credential
     */
    public static Follower start(Options options) {
        var follower = new Follower(options);
        follower.thread.start();
        try {
            follower.firstOutcome.await(options.bound().toMillis(), MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return follower;
    }

    /**
     * Checks a JWT whose signature, issuer, audience, times and proof of possession you have verified. It never blocks.
     * The maps hold JSON values, but a time may also be an {@link java.time.Instant}.
     */
    public Verdict check(Map<String, ?> header, Map<String, ?> claims) {
        Verdict verdict = closed ? Verdict.STALE : revocations.check(header, claims);
        return verdict == Verdict.OK && !isSandbox && "SANDBOX".equals(claims.get("key_type")) ? Verdict.SANDBOX : verdict;
    }

    /** Reports whether an unverified token may be from the server that had its issuer before. It never blocks. */
    public boolean mayBeFormer(String token) {
        return formerTokens.findIssuer(token).isPresent();
    }

    /**
     * Has a node verify a token for which {@link #mayBeFormer} holds, unless one has done so in the last seconds. The result is
     * empty if the token is not active.
     *
     * @throws IOException if no node answers; treat it like {@link Verdict#STALE}
     */
    public Optional<FormerToken> verifyFormer(String token) throws IOException {
        return formerTokens.find(token, this::askAbout);
    }

    /** Returns what {@link #verifyFormer} has last found for this token. It never blocks. */
    public Optional<FormerToken> recallFormer(String token) {
        return formerTokens.recall(token);
    }

    /** Reports whether tokens can be accepted now, as a readiness probe would ask. */
    public boolean isFresh() {
        return !closed && revocations.isFresh();
    }

    /** Refuses all tokens from now on, and signs off so that receipts do not wait. Close your open connections first. */
    @Override
    public synchronized void close() {
        if (closed) {
            return;
        }
        closed = true;
        thread.interrupt();
        try {
            thread.join();
            for (int i = 0; i < nodes.size(); i++) {
                String node = nodes.get((current + i) % nodes.size());
                try {
                    send("DELETE", node + pathAndQuery);
                    return;
                } catch (IOException | IllegalArgumentException e) {
                    LOG.log(Level.WARNING, "cannot sign off at {0}: {1}", node, e.getMessage());
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            http.shutdownNow();
        }
    }

    private void follow() {
        String position = "";
        int failures = 0;
        var loggedProblems = new HashMap<String, String>();
        Moment nextSweep = Moment.now();
        while (!closed) {
            String node = nodes.get(current);
            try {
                if (failures == nodes.size()) {
                    failures = 0;
                    firstOutcome.countDown();
                    Thread.sleep(ThreadLocalRandom.current().nextLong(1000));
                }
                Moment requested = Moment.now();
                Page page = Page.JSON.readValue(send("GET", node + pathAndQuery + position), Page.class);
                revocations.apply(page, requested);
                position = "&cursor=" + URLEncoder.encode(page.cursor(), UTF_8);
                failures = 0;
                loggedProblems.clear();
                if (revocations.isFresh()) {
                    firstOutcome.countDown();
                }
                if (nextSweep.hasPassed()) {
                    revocations.dropExpired();
                    nextSweep = Moment.now().plusMillis(60_000);
                }
            } catch (InterruptedException e) {
                return;
            } catch (IOException | RuntimeException e) {
                String problem = e.toString();
                if (!problem.equals(loggedProblems.put(node, problem))) {
                    LOG.log(Level.WARNING, "cannot get revocations from {0}: {1}", node, problem);
                }
                current = (current + 1) % nodes.size();
                failures++;
            }
        }
    }

    private byte[] askAbout(String token) throws IOException {
        var form = HttpRequest.BodyPublishers.ofString("token=" + URLEncoder.encode(token, UTF_8));
        var failure = new IOException("no node answers");
        for (int i = 0; i < nodes.size() && isFresh(); i++) {
            var url = URI.create(nodes.get((current + i) % nodes.size()) + "/gateway/v1/feed/former");
            try {
                return send(HttpRequest.newBuilder(url).POST(form).header("Content-Type", "application/x-www-form-urlencoded"));
            } catch (IOException | IllegalArgumentException e) {
                failure.addSuppressed(e);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException();
            }
        }
        throw failure;
    }

    private byte[] send(String method, String url) throws IOException, InterruptedException {
        return send(HttpRequest.newBuilder(URI.create(url)).method(method, HttpRequest.BodyPublishers.noBody()));
    }

    private byte[] send(HttpRequest.Builder unsigned) throws IOException, InterruptedException {
        var request = unsigned.header("Authorization", "Bearer " + readCredential()).build();
        var body = new ByteArrayOutputStream();
        var response = http.sendAsync(request, BodyHandlers.ofByteArrayConsumer(chunk -> {
            chunk.ifPresent(body::writeBytes);
            if (body.size() > Page.MAX_BYTES) {
                throw new IllegalStateException("the response is too long");
            }
        }));
        try {
            int status = response.get(timeoutMillis, MILLISECONDS).statusCode(); // the request's own timeout would end with the headers
            if (status == 401) {
                revocations.markStale();
            }
            if (status != 200 && status != 204) {
                throw new IOException("status " + status + " " + readDetail(body.toByteArray()));
            }
            return body.toByteArray();
        } catch (ExecutionException e) {
            throw new IOException(e.getCause());
        } catch (TimeoutException e) {
            throw new IOException("no answer within " + timeoutMillis + " ms");
        } finally {
            response.cancel(true);
        }
    }

    private String readCredential() throws IOException {
        String credential = Files.readString(credentialFile).strip();
        // HttpClient would quote a bad header in its exception.
        Options.require(credential.matches("\\p{Graph}+"), "the credential file must hold the credential and nothing else");
        return credential;
    }

    private static String readDetail(byte[] problem) {
        try {
            return Page.JSON.readTree(problem).path("detail").asString("");
        } catch (JacksonException e) {
            return "without a problem document";
        }
    }
}
