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
    apply_options: --json {{ '--dry-run' if ansible_check_mode else '' }}

  tasks:
    - name: Apply the router's configuration
      ansible.builtin.command:
        cmd: sluice config apply - --comment Ansible {{ apply_options }}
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

    - name: Apply the gateway's configuration
      ansible.builtin.command:
        cmd: sluice gateway apply - {{ apply_options }}
        stdin: "{{ lookup('ansible.builtin.template', 'gateway.yaml.j2', convert_data=false) }}"
        stdin_add_newline: false
      check_mode: false
      register: gateway
      changed_when: gateway.rc == 0 and (gateway.stdout | from_json).changed
      notify: Reload or restart the gateway

    - name: Show the gateway's changes
      ansible.builtin.debug:
        msg: "{{ (gateway.stdout | from_json).changes }}"
      when: gateway is changed

  handlers:
    - name: Reload or restart the gateway
      ansible.builtin.command:
        cmd: systemctl {{ 'restart' if (gateway.stdout | from_json).needs_restart else 'reload' }} sluice-gateway
      when: not ansible_check_mode
