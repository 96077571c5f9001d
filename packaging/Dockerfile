# The reeve container image. Run `npm run package` to build release/reeve, then run this in the repository root:
#   docker build -f packaging/Dockerfile -t reeve .
#   docker run --network=host --user root -v /etc/reeve:/etc/reeve:ro reeve
# The agent needs a gossip key, or REEVE_PLAIN=1.
# Only root can read the package's /etc/reeve. docs/containers.md shows how to join with a token instead.
FROM debian:bookworm-slim

COPY release/reeve /usr/local/bin/reeve
COPY packaging/container-entry /usr/local/bin/container-entry
# Node.js needs libatomic.
RUN if ldd /usr/local/bin/reeve | grep -q 'libatomic.*not found'; then \
      apt-get update && apt-get install -y --no-install-recommends libatomic1 && rm -rf /var/lib/apt/lists/*; fi
# Any UID can write the state directory. The entry script closes it again for its owner and for root.
RUN ln -s reeve /usr/local/bin/agent \
 && groupadd --system --gid 747 reeve \
 && useradd --system --uid 747 --gid reeve --home-dir /var/lib/reeve --no-create-home reeve \
 && install -d -o reeve -g reeve /etc/reeve /run/reeve \
 && install -d -o reeve -g reeve -m 1777 /var/lib/reeve

# Make the C library return freed memory to the system.
ENV MALLOC_TRIM_THRESHOLD_=131072
# Override the user if handlers must change root-owned files.
USER reeve
EXPOSE 7946/tcp 7946/udp
# Without -ready, a problem on one member, such as a vacant duty, would make every container unhealthy.
HEALTHCHECK --interval=30s --timeout=5s --start-period=10s CMD ["reeve", "health", "-ready", "-reachable"]
# INT makes the agent leave gracefully. With the default, TERM, peers would report it failed.
STOPSIGNAL SIGINT
ENTRYPOINT ["container-entry"]
CMD ["run", "-config-dir=/etc/reeve", "-state-dir=/var/lib/reeve"]
