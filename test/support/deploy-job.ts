/** The README's job as docs/rolling-deploy.md adapts it: with a health endpoint, and the script that switches a symlink. */
export const DEPLOY_JOB = `{
  "checks": { "app": { "http": "http://127.0.0.1/health", "headers": { "Host": "www.example.com" } } },
  "jobs": {
    "deploy": {
      "run": "/etc/reeve/switch-release.sh", "tags": { "role": "web" },
      "drain": true, "catch_up": true, "drain_wait": "5s", "checks_timeout": "2m"
    }
  }
}
`;
