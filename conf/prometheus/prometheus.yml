# Scrapes three machines of holdfast serve, and loads the rules beside this file. Replace the addresses, and set
# metrics = true on each machine. The rules depend on the job names.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: holdfast-machine
    static_configs:
      - targets: ["10.0.0.1:9120", "10.0.0.2:9120", "10.0.0.3:9120"]

  # Components that run without holdfast serve are targets of their own. Set admin = "host:port" in each one's file.
  #- job_name: holdfast-proxy
  #  static_configs:
  #    - targets: ["10.0.0.1:9121", "10.0.0.2:9121"]
  #- job_name: holdfast-node
  #  static_configs:
  #    - targets: ["10.0.0.1:9131", "10.0.0.2:9131", "10.0.0.3:9131"]
  #- job_name: holdfast-sentinel
  #  static_configs:
  #    - targets: ["10.0.0.1:9141", "10.0.0.2:9141", "10.0.0.3:9141"]
