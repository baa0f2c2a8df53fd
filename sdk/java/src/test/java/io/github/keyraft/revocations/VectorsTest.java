package io.github.keyraft.revocations;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.github.keyraft.revocations.Revocations.Moment;
import java.io.File;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

class VectorsTest {
    record Vectors(List<Case> cases) {}

    record Case(String name, List<Step> steps) {}

    record Step(Page response, List<Check> checks) {}

    record Check(String name, String verdict, Map<String, Object> header, Map<String, Object> claims) {}

    @TestFactory
    Stream<DynamicTest> givesTheSharedVerdicts() {
        var cases = Page.JSON.readValue(new File("../testdata/revocation-feed.json"), Vectors.class).cases();
        assertFalse(cases.isEmpty());
        return cases.stream().map(c -> dynamicTest(c.name(), () -> {
            var revocations = new Revocations();
            for (Step step : c.steps()) {
                if (step.response() != null) {
                    revocations.apply(step.response(), Moment.now());
                    revocations.dropExpired();
                }
                for (Check check : step.checks()) {
                    Verdict verdict = revocations.check(check.header(), check.claims());
                    assertEquals(check.verdict(), verdict.name().toLowerCase(Locale.ROOT), c.name() + ": " + check.name());
                }
            }
        }));
    }
}
