package io.github.keyraft.revocations.spring;

import io.github.keyraft.revocations.Verdict;
import java.io.IOException;
import java.util.function.Supplier;

/** Ties the data of one request to its token. It is safe for concurrent use, and never blocks. */
final class Tie {
    /** The attribute under which a request has its tie. */
    static final String ATTRIBUTE = Tie.class.getName();

    private volatile Supplier<Verdict> check = () -> Verdict.OK;
    private volatile Verdict refusal;

    void setCheck(Supplier<Verdict> check) {
        this.check = check;
    }

    /** Returns why data was held back, or null. */
    Verdict refusal() {
        return refusal;
    }

    /** Reports whether data may pass now. After a gap in a stream, none may ever again. */
    boolean isOpen() {
        Verdict verdict = refusal == null ? check.get() : refusal;
        if (verdict != Verdict.OK) {
            refusal = verdict;
        }
        return verdict == Verdict.OK;
    }

    <T> T pass(T data) throws IOException {
        if (!isOpen()) {
            throw new IOException(refusal.message());
        }
        return data;
    }
}
