package io.github.keyraft.revocations.spring;

import java.util.function.UnaryOperator;
import org.springframework.beans.DirectFieldAccessor;

/** Reaches into Spring's objects where it has no public hook. If it renames such a field, the application does not start. */
final class Fields {
    private Fields() {}

    @SuppressWarnings("unchecked")
    static <T> T read(Object owner, String name) {
        return (T) new DirectFieldAccessor(owner).getPropertyValue(name);
    }

    static <T> void replace(Object owner, String name, UnaryOperator<T> change) {
        new DirectFieldAccessor(owner).setPropertyValue(name, change.apply(read(owner, name)));
    }
}
