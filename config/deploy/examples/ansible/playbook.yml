# Configures routers and their gateways after `sluice setup --gateway` has run on them. Needs only ansible-core.
#
#   ansible-playbook -i inventory.yml playbook.yml --check    # shows what would change
#   ansible-playbook -i inventory.yml playbook.yml
- name: Configure Sluice
  hosts: routers
  become: true
  gather_facts: false
  serial: 1 # An error stops the run before it reaches the next router.
  vars:
    pending: /run/ansible-sluice-gateway

  tasks:
    - name: Apply the router's configuration
      ansible.builtin.command:
        cmd: sluice config apply - --comment Ansible --json {{ '--dry-run' if ansible_check_mode else '' }}
        stdin: "{{ lookup('ansible.builtin.template', 'sluice.yaml.j2', convert_data=false) }}"
        stdin_add_newline: false
      check_mode: false # In check mode, the command runs with --dry-run.
      register: router
      changed_when: router.rc == 0 and (router.stdout | from_json).changed

    - name: Show the router's changes and warnings
      ansible.builtin.debug:
        msg:
          changes: "{{ result.changes }}"
          warnings: "{{ result.notes }}"
          needs_restart: "{{ result.needs_restart }}"
          router_running: "{{ result.router_running }}"
      vars:
        result: "{{ router.stdout | from_json }}"
      when: result.changed or result.needs_restart or not result.router_running

    - name: Preview the gateway's configuration
      ansible.builtin.command:
        cmd: sluice gateway apply - --json --dry-run
        stdin: &gateway_text "{{ lookup('ansible.builtin.template', 'gateway.yaml.j2', convert_data=false) }}"
        stdin_add_newline: false
      check_mode: false
      register: gateway
      changed_when: ansible_check_mode and gateway.rc == 0 and (gateway.stdout | from_json).changed

    - name: Change the gateway's configuration
      vars:
        result: "{{ gateway.stdout | from_json }}"
      when: result.changed
      block:
        - name: Show the gateway's changes
          ansible.builtin.debug:
            msg: "{{ result.changes }}"

        # Unlike a notified handler, this file outlasts a failed run, so the next run tries again.
        - name: Record that the gateway needs a reload or restart
          ansible.builtin.file:
            path: "{{ pending }}.{{ 'restart' if result.needs_restart else 'reload' }}"
            state: touch
            mode: "0600"
          changed_when: false

        - name: Apply the gateway's configuration
          ansible.builtin.command:
            cmd: sluice gateway apply -
            stdin: *gateway_text
            stdin_add_newline: false

    - name: Restart or reload the gateway if that is pending
      ansible.builtin.shell:
        cmd: systemctl {{ item }} sluice-gateway && rm -f {{ pending }}.restart {{ pending }}.reload
        removes: "{{ pending }}.{{ item }}"
      loop: [restart, reload]
