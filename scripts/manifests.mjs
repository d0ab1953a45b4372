// Writes deploy/kubernetes/ternmq.yaml from the default values of the Helm chart. It requires `helm`.
// With --check, it only fails if the file is out of date.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'

const FILE = 'deploy/kubernetes/ternmq.yaml'

const HEADER = `# A Raft group of three with a catalogue, users and all protocols, for Kubernetes 1.28 or newer (docs/operations/install.md).
# Set \`image\` in a copy to the one that you have built, and create the Secret first:
#
#     node deploy/new-secrets.mjs secrets.conf
#     kubectl create secret generic ternmq --from-file=secrets.conf
#     kubectl apply -f deploy/kubernetes/ternmq.yaml
#
# Clients in the cluster use the Service ternmq, with the usual port of their protocol.
# Generated from deploy/helm/ternmq by \`node scripts/manifests.mjs\`. The chart also has TLS, backups and external access.
`

const rendered = execFileSync(
  'helm',
  ['template', 'ternmq', 'deploy/helm/ternmq', '--kube-version', '1.28.0'],
  {
    encoding: 'utf8',
  },
)
// versions of Helm differ in their empty lines
const lines = rendered.split('\n').filter((line) => line.trim() !== '' && !line.startsWith('# Source: '))
const text = `${HEADER}${lines.slice(lines.indexOf('---') + 1).join('\n')}\n`

if (!process.argv.includes('--check')) writeFileSync(FILE, text)
else if (readFileSync(FILE, 'utf8') !== text) {
  process.stderr.write(`${FILE} is out of date: run node scripts/manifests.mjs\n`)
  process.exitCode = 1
}
