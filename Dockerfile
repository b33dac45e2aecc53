# One static program in an otherwise empty image.
#
#   docker build -t holdfast --build-arg COMMIT=$(git rev-parse HEAD) .
#
# COMMIT is what `holdfast version` says: the repository is not in the context.
#
# The builder needs the Go toolchain and nothing else, not even a shell. Where no
# image can be pulled, import one that holds the toolchain and the module cache
# (`docker import`), with GOPROXY=off in its environment, and name it by
# --build-arg BUILDER=…
ARG BUILDER=golang:1.26
FROM ${BUILDER} AS build
ARG COMMIT=
ENV CGO_ENABLED=0 GOTOOLCHAIN=local GOFLAGS="-buildvcs=false -trimpath -ldflags=-X=main.buildCommit=$COMMIT"
# This empty directory becomes each writable directory below, with its owner.
WORKDIR /out/data
COPY . /src
RUN ["go", "build", "-C", "/src", "-gcflags=all=-dwarf=false", "-o", "/out/holdfast", "./cmd/holdfast"]

# compose.yaml asks for this name, so that it never builds an application's Dockerfile by mistake.
FROM scratch AS holdfast
# A backup over HTTPS needs CA certificates. The pattern lets the build succeed with a builder that has none.
COPY --from=build /out/holdfast /etc/ssl/certs/ca-certificates.cr[t] /
ENV SSL_CERT_FILE=/ca-certificates.crt
# A new named volume that is mounted here inherits this owner.
COPY --from=build --chown=10001:10001 /out/data /data
COPY --from=build --chown=10001:10001 /out/data /backup
COPY --from=build --chown=10001:10001 /out/data /tmp
USER 10001:10001
WORKDIR /data
EXPOSE 6379 6380 9121 16379 26379 27379
# A node's port; a sentinel or a proxy overrides it (compose.yaml does).
HEALTHCHECK --interval=5s --timeout=3s --start-period=10s CMD ["/holdfast", "health", "127.0.0.1:6379"]
ENTRYPOINT ["/holdfast"]
# The node serves other hosts only with a password, such as HOLDFAST_PASSWORD.
CMD ["node", "--bind", "*", "--dir", "/data", "--appendonly", "yes", "--aof-timestamp-enabled", "yes"]
