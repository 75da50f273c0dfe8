# The build context is the container bundle of ops/package, which adds `root` and `volume`.
FROM scratch

LABEL org.opencontainers.image.title="Tombolo" \
      org.opencontainers.image.description="A geo-replicated store in which every region accepts writes"

COPY root/ /
# A new volume takes its owner from the image.
COPY --chown=65532:65532 volume/ /var/lib/

USER 65532:65532
# The region writes only to this volume, so the root can be read-only.
VOLUME /var/lib/tombolo
WORKDIR /var/lib/tombolo
ENV PATH=/usr/bin TOMBOLO__REGION__DATA_DIR=/var/lib/tombolo/data
EXPOSE 7401 7402 7403

HEALTHCHECK --interval=10s --timeout=5s --start-period=10m \
  CMD ["/usr/bin/tombolo", "health", "--config", "/etc/tombolo/tombolo.toml"]
ENTRYPOINT ["/usr/bin/tombolo"]
CMD ["serve", "--config", "/etc/tombolo/tombolo.toml"]
