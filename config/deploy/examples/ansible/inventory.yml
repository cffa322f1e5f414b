routers:
  hosts:
    router1.example.com:
      # What differs between routers. Copy these sections from the file that `sluice setup` has written.
      sluice_machine:
        dataplane: {workers: [2, 3]}
        ports:
          - {name: agents, device: "0000:3b:00.0", addresses: [10.0.1.1/24]}
          - {name: local, device: local, addresses: [169.254.1.1/28]}
          - {name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29]}
      # The gateway's own settings. Copy them from gateway.yaml.
      sluice_gateway:
        listen: 127.0.0.1:7680
  vars:
    sluice_rate: 2M
    sluice_origins: [https://app.example.com]
