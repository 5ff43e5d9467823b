# An image with the package, built from a clone:
# DOCKER_BUILDKIT=1 docker build -t quoris -f scripts/package.d/Dockerfile .
# The build needs micromamba, for GCC 16 and CMake 4.4.
FROM mambaorg/micromamba:2-debian12-slim AS build
USER root
COPY . /source
RUN /source/scripts/package && mv /source/build/quoris_*.deb /quoris.deb

FROM debian:12-slim
# The user's number is fixed, so that volumes and Kubernetes can name it.
# The tools need CA certificates for managed services, and the chart's stop hook needs openssl.
# rclone uploads backups. OpenShift assigns an arbitrary UID, which is always in the group root.
RUN --mount=type=bind,from=build,source=/quoris.deb,target=/tmp/quoris.deb \
    groupadd --system --gid 6379 quoris && \
    useradd --system --uid 6379 --gid 6379 --home-dir /var/lib/quoris --shell /usr/sbin/nologin quoris && \
    apt-get update && \
    apt-get install -y --no-install-recommends /tmp/quoris.deb ca-certificates openssl rclone && \
    rm -rf /var/lib/apt/lists/* && \
    install -d -o quoris -g root -m 0770 /var/lib/quoris

USER 6379:6379
WORKDIR /var/lib/quoris
VOLUME /var/lib/quoris
ENV QUORIS_DATA_DIR=/var/lib/quoris
# Clients and other nodes.
EXPOSE 6379 16379
# A node that loads its data or has lost its peers passes too, because a restart would not help it.
HEALTHCHECK --interval=10s --timeout=10s CMD ["quoris", "probe", "live"]
ENTRYPOINT ["quoris"]
