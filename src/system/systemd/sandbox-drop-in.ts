import { DROP_IN_DIRECTORY } from './unit-sandbox.ts';

export const SANDBOX_DROP_IN: string = `${DROP_IN_DIRECTORY}/00-sandbox.conf`;

/** The content of packaging/sandbox.conf, which the single executable cannot read from disk. */
export const SANDBOX_TEXT: string = `# The sandbox of reeve.service. 'reeve sandbox on' installs it, and 'reeve sandbox off' removes it.
# It is installed as 00-sandbox.conf, because it must sort before the drop-ins that extend it.

[Service]
# Run as root, which is needed to write /etc/hosts and to reload a load balancer, but drop all capabilities.
# The agent keeps only the ownership of root's files and the permission to control systemd units.
CapabilityBoundingSet=
AmbientCapabilities=
NoNewPrivileges=yes

# Only /etc/reeve, /var/lib/reeve and /run/reeve are writable. For handlers that write elsewhere, add a drop-in:
#   [Service]
#   ReadWritePaths=/etc/hosts
ProtectSystem=strict
ProtectHome=yes
PrivateTmp=yes
PrivateDevices=yes
PrivateMounts=yes
ProtectKernelTunables=yes
ProtectKernelModules=yes
ProtectKernelLogs=yes
ProtectControlGroups=yes
ProtectClock=yes
ProtectHostname=yes
# Other users' processes stay visible, because handlers need to find the programs that they reload.

# Gossip and RPC over IP; unix sockets for local RPC, systemd and syslog; netlink to list interfaces.
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
LockPersonality=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
# A blocked system call returns an error instead of killing the process, so that a handler can report it.
SystemCallErrorNumber=EPERM
# MemoryDenyWriteExecute cannot be set: Node.js compiles JavaScript to machine code while it runs.
`;
