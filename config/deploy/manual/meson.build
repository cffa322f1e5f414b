doc_dir = get_option('datadir') / 'doc' / 'sluice'
install_subdir('../../manual', install_dir: doc_dir)

# The alerts, messages, man pages and SDK packages of earlier releases name these pages. Each is installed as a short
# page that links to its successor. Under a symbolic link, the successor's relative links would not work.
moved_pages = {
  'agents.md': 'services/python.md',
  'backup.md': 'operate/backup-and-store.md',
  'clients.md': 'services/typescript.md',
  'gateway-protocol.md': 'protocols/gateway.md',
  'gateway.md': 'gateway/http.md',
  'install.md': 'appliance/install.md',
  'jobs.md': 'services/jobs.md',
  'mcp-lists.md': 'gateway/mcp.md',
  'oauth.md': 'gateway/oauth.md',
  'problems.md': 'generated/problems.md',
  'proxy.md': 'gateway/http.md',
  'sign-in.md': 'gateway/oauth.md',
  'typed-typescript.md': 'services/typescript.md',
}
foreach old, page : moved_pages
  configure_file(input: 'moved.md.in', output: old, configuration: {'page': page}, install_dir: doc_dir / 'manual')
endforeach
