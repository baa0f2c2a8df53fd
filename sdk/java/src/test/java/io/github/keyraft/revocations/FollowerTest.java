package io.github.keyraft.revocations;

import static io.github.keyraft.revocations.ScriptedNode.PAGE;
import static io.github.keyraft.revocations.ScriptedNode.reply;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Named.named;

import com.sun.net.httpserver.HttpHandler;
import io.github.keyraft.revocations.Revocations.Moment;
import java.nio.file.Files;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(120)
class FollowerTest {
    @AutoClose final ScriptedNode first = new ScriptedNode();
    @AutoClose final ScriptedNode second = new ScriptedNode();

    Follower start() {
        return Follower.start(Options.of(List.of(first.url(), second.url() + "/"), first.credentialFile.toString()));
    }

    static void await(BooleanSupplier condition) throws InterruptedException {
        while (!condition.getAsBoolean()) {
            Thread.sleep(10);
        }
    }

    @Test
    void onlyASandboxTakesTheTokenOfASandboxKey() {
        var claims = Tokens.claims("kept");
        claims.put("key_type", "SANDBOX");
        try (var production = start()) {
            assertEquals(Verdict.SANDBOX, production.check(Tokens.HEADER, claims));
            assertEquals(Verdict.OK, production.check(Tokens.HEADER, Tokens.claims("kept")));
        }
        try (var sandbox = Follower.start(Options.of(List.of(first.url()), first.credentialFile.toString()).asSandbox())) {
            assertEquals(Verdict.OK, sandbox.check(Tokens.HEADER, claims));
        }
    }

    static List<Named<HttpHandler>> badAnswers() {
        String page = PAGE.replace("gone", "kept");
        return List.of(
                named("error", reply(503, page)),
                named("HTML", reply(200, "<html>")),
                named("null", reply(200, "null")),
                named("no cursor", reply(200, page.replace("cursor", "other"))),
                named("no revocations", reply(200, page.replace("revocations", "other"))),
                named("incomplete revocation", reply(200, page.replace("}],", "}, {}],"))),
                named("too long", reply(200, page + " ".repeat(Page.MAX_BYTES))),
                named("silent after the headers", exchange -> exchange.sendResponseHeaders(200, 0)));
    }

    @ParameterizedTest
    @MethodSource("badAnswers")
    void ignoresABadAnswerAndAsksTheNextNode(HttpHandler answer) throws Exception {
        first.answer = answer;
        try (var follower = start()) {
            await(follower::isFresh);
            assertEquals(Verdict.REVOKED, follower.check(Tokens.HEADER, Tokens.claims("gone")));
            assertEquals(Verdict.OK, follower.check(Tokens.HEADER, Tokens.claims("kept")));
        }
    }

    @Test
    void takesItsCursorAndDataToTheNextNode() throws Exception {
        second.answer = reply(503, "");
        try (var follower = start()) {
            await(follower::isFresh);
            second.polls.clear();
            first.answer = second.answer;
            await(() -> !second.polls.isEmpty());
            assertEquals(first.polls.get(0) + "&cursor=a%2Bb", second.polls.get(0));
            assertTrue(follower.isFresh());
        }
    }

    @Test
    void isStaleUntilItsRefusedCredentialIsReplaced() throws Exception {
        try (var follower = start()) {
            await(follower::isFresh);
            first.answer = second.answer = exchange ->
                    reply("Bearer new".equals(exchange.getRequestHeaders().getFirst("Authorization")) ? 200 : 401, PAGE).handle(exchange);
            await(() -> !follower.isFresh());
            Files.writeString(first.credentialFile, "new");
            await(follower::isFresh);
        }
    }

    @Test
    void refusesEverythingOnceClosed() throws Exception {
        var follower = start();
        await(follower::isFresh);
        follower.close();
        assertEquals(Verdict.STALE, follower.check(Tokens.HEADER, Tokens.claims("kept")));
    }

    @Test
    void eitherClockEndsFreshness() {
        Moment now = Moment.now();
        Moment later = now.plusMillis(3_600_000);
        assertFalse(later.hasPassed());
        assertTrue(new Moment(now.nanos(), later.wallMillis()).hasPassed());
        assertTrue(new Moment(later.nanos(), 0).hasPassed());
    }

    @Test
    void doesNotQuoteABadCredential() throws Exception {
        Files.writeString(first.credentialFile, "secret\nmore");
        assertFalse(assertThrows(IllegalArgumentException.class, this::start).getMessage().contains("secret"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "sts:9763", "ftp://sts", "https://ann:secret@sts", "https://sts?a", "https:///path"})
    void refusesABadNode(String node) {
        assertThrows(IllegalArgumentException.class, () -> Options.of(List.of(node), "file"));
    }
}
