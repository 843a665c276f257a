# An image with the stormwatch command and a shell, for deploy/soak-job.yaml. Build it in the root of the repository:
#   docker build -f deploy/Dockerfile -t registry.example.com/stormwatch:TAG .
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
# A replay build runs its schedules itself; a plain one would need a Go toolchain in the image to make one.
RUN make replay-build

FROM alpine:3.24
COPY --from=build /src/.build/stormwatch /usr/local/bin/
COPY .ci/known-failures.txt /
USER 1000:1000
# A soak without --out writes to the directory in which it is started.
WORKDIR /tmp
ENTRYPOINT ["stormwatch"]
