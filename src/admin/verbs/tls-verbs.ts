import { shellWord } from '../../base/written/shell-word.ts'
import { listOption, required, splitCommaList } from '../option.ts'
import { done, JsonOnly, type Verb, verb } from '../verb.ts'

const createVerb = verb('tls', 'create', {
  about: 'create a self-signed certificate and its key for a trial, and print the settings that use them',
  options: {
    dir: required('folder', 'folder for server.pem, server.key and ca.pem'),
    host: listOption(
      ',',
      'hosts',
      'names and IP addresses of the servers besides loopback, joined by commas',
    ),
  },
  positional: ['dir'],
  isLocal: true,
  async run({ store }, { dir, host = '' }) {
    const created = await store.createCertificate(dir, splitCommaList(host))
    const { certificate, key, names, trusted, untilMs } = created
    const lines = [
      `Created a certificate for ${names.join(', ')}. It expires on ${new Date(untilMs).toISOString().slice(0, 10)}.`,
      '',
      'In broker.conf:',
      '  tlsServerMode=enforcing',
      `  tlsServerCertPath=${certificate}`,
      `  tlsServerKeyPath=${key}`,
      '  tlsEnable=true',
      `  tlsClientTrustCertPath=${trusted}`,
      '',
      'Clients must trust ca.pem. For commands:',
      `  export TERNMQ_TLS=${shellWord(trusted)}`,
    ]
    return done(lines, { ...created, names: new JsonOnly(names) })
  },
})

export const tlsVerbs: readonly Verb[] = [createVerb]
