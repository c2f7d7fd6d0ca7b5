# Prometheus asks the agents for the list of nodes, and then scrapes every node.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: glm-agent # The alert rules and the dashboard use this name.
    honor_labels: true
    # Write the addresses of two or three nodes of each cluster. One answer is enough. No node is scraped twice.
    http_sd_configs:
      - url: http://10.0.0.1:7601/v1/targets
      - url: http://10.0.0.2:7601/v1/targets
      - url: http://10.0.0.3:7601/v1/targets
