package io.github.keyraft.revocations.spring;

import io.github.keyraft.revocations.Verdict;
import org.reactivestreams.Publisher;
import org.springframework.core.Ordered;
import org.springframework.core.io.buffer.DataBuffer;
import org.springframework.core.io.buffer.DataBufferUtils;
import org.springframework.http.HttpStatus;
import org.springframework.http.server.reactive.ServerHttpRequestDecorator;
import org.springframework.http.server.reactive.ServerHttpResponseDecorator;
import org.springframework.web.server.ResponseStatusException;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebFilter;
import org.springframework.web.server.WebFilterChain;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Does for WebFlux what {@link ServletStreams} does for servlets. */
final class ReactiveStreams implements WebFilter, Ordered {
    /** Ties an exchange that has passed this filter to its token. */
    static void tie(Object exchange, Guard.Admission admission) {
        var web = (ServerWebExchange) exchange;
        var request = web.getRequest();
        admission.admit(web.getAttribute(Tie.ATTRIBUTE), request.getMethod().name(), request.getHeaders().getUpgrade());
    }

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public Mono<Void> filter(ServerWebExchange exchange, WebFilterChain chain) {
        var tie = new Tie();
        exchange.getAttributes().put(Tie.ATTRIBUTE, tie);
        var request = new ServerHttpRequestDecorator(exchange.getRequest()) {
            @Override
            public Flux<DataBuffer> getBody() {
                return checked(super.getBody(), tie);
            }
        };
        var response = new ServerHttpResponseDecorator(exchange.getResponse()) {
            @Override
            public Mono<Void> writeWith(Publisher<? extends DataBuffer> body) {
                var buffers = checked(body, tie);
                return super.writeWith(body instanceof Mono ? buffers.singleOrEmpty() : buffers); // a Mono gets a Content-Length
            }

            @Override
            public Mono<Void> writeAndFlushWith(Publisher<? extends Publisher<? extends DataBuffer>> body) {
                return super.writeAndFlushWith(Flux.from(body).map(part -> checked(part, tie)));
            }
        };
        return chain.filter(exchange.mutate().request(request).response(response).build());
    }

    private static Flux<DataBuffer> checked(Publisher<? extends DataBuffer> body, Tie tie) {
        return Flux.from(body).map(buffer -> {
            if (tie.isOpen()) {
                return buffer;
            }
            DataBufferUtils.release(buffer);
            var status = tie.refusal() == Verdict.STALE ? HttpStatus.SERVICE_UNAVAILABLE : HttpStatus.UNAUTHORIZED;
            throw new ResponseStatusException(status, tie.refusal().message());
        });
    }
}
