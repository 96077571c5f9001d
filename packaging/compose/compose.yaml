# An HAProxy balancer whose backend follows the web replicas. Build the image `reeve` first; see docs/containers.md.
# REEVE_PLAIN lets the agents gossip without a key, because only this project's containers share their network.
services:
  lb:
    build: { context: ., args: { BASE: "haproxy:lts" } }
    hostname: lb
    ports: ["8080:80"]
    volumes:
      - ./haproxy.cfg:/mnt/haproxy.cfg:ro
      - ../../handlers-examples/scripts/haproxy.sh:/mnt/haproxy.sh:ro
    environment:
      REEVE_PLAIN: "1"
      START: cp /mnt/haproxy.cfg /run/ && haproxy -D -f /run/haproxy.cfg -p /run/haproxy.pid
      HAPROXY_CONFIG: /run/haproxy.cfg
      HAPROXY_RELOAD: haproxy -D -f /run/haproxy.cfg -p /run/haproxy.pid -sf $$(cat /run/haproxy.pid)
    command: -retry-join=web -retry-interval=2s -event-handler=member-join,member-update,member-leave,member-failed=/mnt/haproxy.sh
  web:
    build: { context: ., args: { BASE: "nginx:stable" } }
    environment:
      REEVE_PLAIN: "1"
      START: nginx
    command: -retry-join=lb -retry-interval=2s -ephemeral -tag=role=web
