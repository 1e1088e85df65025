# SPDX-License-Identifier: Apache-2.0
# From the repository's root: docker build --file packaging/image/Dockerfile --tag hind .
# The settings of the last stage are those of config.json; a test compares them.

FROM rust:1.100-bookworm AS build
RUN apt-get update && apt-get install --yes --no-install-recommends cmake && rustup component add llvm-tools
# For the load that trains the profile-guided build.
COPY --from=golang:1.27-bookworm /usr/local/go /usr/local/go
COPY --from=python:3.15-bookworm /usr/local /usr/local
ENV PATH=$PATH:/usr/local/go/bin
WORKDIR /source
COPY . .
# The context has no .git, so pass the commit for `hind --version`: --build-arg HIND_COMMIT=$(git rev-parse HEAD)
ARG HIND_COMMIT
ARG HIND_PGO
RUN program="$(packaging/compile "$(uname -m)")" && cp "$program" /hind
RUN packaging/stage /hind /staged && packaging/image/rootfs /staged /rootfs \
    && chown 1001:0 /rootfs/var/lib/artemis-instance

FROM scratch
COPY --from=build /rootfs /
LABEL org.opencontainers.image.title="Hind"
LABEL org.opencontainers.image.description="A message broker that replaces Apache ActiveMQ Artemis"
LABEL org.opencontainers.image.licenses="Apache-2.0"
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ENV JAVACMD=/opt/artemis/bin/java-command
ENV HIND_LOG_LIVE=true
ENV ARTEMIS_USER=artemis
ENV ARTEMIS_PASSWORD=artemis
ENV ANONYMOUS_LOGIN=""
ENV EXTRA_ARGS="--http-host 0.0.0.0 --relax-jolokia"
USER 1001:1001
EXPOSE 1883 5445 5672 8161 61613 61616
VOLUME ["/var/lib/artemis-instance"]
WORKDIR /var/lib/artemis-instance
HEALTHCHECK --interval=5s --timeout=10s --start-period=3600s --retries=3 CMD ["/opt/artemis/bin/health-check"]
ENTRYPOINT ["/docker-run.sh"]
CMD ["run"]
