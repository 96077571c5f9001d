# Adds the agent to a Debian-based image. The container runs $START, which starts a daemon, and then the agent.
ARG BASE
FROM $BASE
USER root
COPY --from=reeve /usr/local/bin/reeve /usr/local/bin/container-entry /usr/local/bin/
# Node.js needs libatomic.
RUN if ldd /usr/local/bin/reeve | grep -q 'libatomic.*not found'; then \
      apt-get update && apt-get install -y --no-install-recommends libatomic1 && rm -rf /var/lib/apt/lists/*; fi
HEALTHCHECK --interval=30s --timeout=5s --start-period=10s CMD ["reeve", "health", "-ready", "-reachable"]
STOPSIGNAL SIGINT
ENTRYPOINT ["sh", "-ec", "sh -c \"$START\"; exec container-entry run -state-dir=/var/lib/reeve \"$@\"", "sh"]
