# Ringstack on one node, without virtual machines: docs/operations/container.md.
ARG BASE=debian:12-slim

FROM $BASE AS build
WORKDIR /src
COPY tools/install-deps tools/
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates xz-utils && \
    tools/install-deps build dashboard
COPY . .
ARG COMMIT
RUN make -j"$(nproc)" deb COMMIT="$COMMIT"

FROM $BASE
# The package's dependencies are exactly the libraries that the program links.
RUN --mount=type=bind,from=build,source=/src/build/deb,target=/deb \
    apt-get update && \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends /deb/ringstack_*.deb ca-certificates curl && \
    rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb && \
    useradd --uid 10001 --user-group --home-dir /var/lib/ringstack --shell /usr/sbin/nologin ringstack && \
    chown ringstack: /var/lib/ringstack
# Podman sets this variable by itself, and Docker does not.
ENV container=oci
USER 10001:10001
VOLUME /var/lib/ringstack
# S3 and Swift, Keystone, the dashboard, metrics.
EXPOSE 8080 5000 8000 9100
ENTRYPOINT ["ringstack", "dev", "--data", "/var/lib/ringstack", "--listen", "0.0.0.0", "--no-compute"]
