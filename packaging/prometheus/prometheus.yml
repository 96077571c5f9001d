# A prometheus.yml fragment that scrapes a cluster. Any one agent provides service discovery for all agents.
# Set http_addr and http_token_file on each agent so that Prometheus can reach it; see docs/http.md.
# Requires Prometheus 2.28 or later. With a token, uncomment both `authorization` lines. Keep `type: Bearer`: some
# versions, such as 2.42, do not apply that default to service discovery, and the agent then returns 401.

rule_files:
  - reeve.rules.yml

scrape_configs:
  - job_name: reeve
    # With the default of one minute, the dashboard's rates have too few samples and stay empty.
    scrape_interval: 15s
    # authorization: { type: Bearer, credentials_file: /etc/prometheus/reeve-token }
    http_sd_configs:
      - url: http://127.0.0.1:7470/v1/sd
        # authorization: { type: Bearer, credentials_file: /etc/prometheus/reeve-token }
    relabel_configs:
      - source_labels: [__meta_reeve_node]
        target_label: node
      # With several clusters, give each its own label, so that the alert rules count its agents separately.
      # - target_label: cluster
      #   replacement: prod

  # The same endpoint can discover other exporters on these hosts.
  # - job_name: node
  #   http_sd_configs:
  #     - url: http://127.0.0.1:7470/v1/sd?port=9100
