import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Lab } from '../faults/lab.ts'
import { KUBERNETES_MIN } from './chart.ts'
import { composeConfig } from './compose-project.ts'
import { MANIFESTS } from './manifests.ts'
import { type Result, resultOf, stdoutOf } from './programs.ts'
import type { Scene } from './scene.ts'

interface Mistake {
  readonly right: string
  readonly wrong: string
  /** What the tool must say. */
  readonly error: RegExp
}

interface FileCheck {
  readonly title: string
  readonly file: string
  readonly check: (path: string) => Promise<Result>
  readonly mistakes: readonly Mistake[]
}

/** A tool must accept a file, and refuse each copy of it that has a mistake. */
export function checkFile(lab: Lab, { check, file, mistakes, title }: FileCheck): Promise<void> {
  return lab.check(title, async () => {
    stdoutOf(await check(file), basename(file))
    const text = readFileSync(file, 'utf8')
    for (const { error, right, wrong } of mistakes) {
      assert.ok(text.includes(right), `${basename(file)} has no ${right}`)
      const copy = join(lab.newDir('wrong'), basename(file))
      writeFileSync(copy, text.replace(right, wrong))
      const { output, status } = await check(copy)
      assert.notEqual(status, 0, `${wrong} is accepted`)
      assert.match(output, error)
    }
    return `copies with a mistake that are refused: ${mistakes.length}`
  })
}

/** The compose files and the manifests. */
export async function checkSchemas({ isShort, lab, packageDir }: Scene): Promise<void> {
  for (const name of ['compose.yaml', 'group.yaml', 'shards.yaml'])
    await checkFile(lab, {
      title: `${name} passes docker compose config`,
      file: join(packageDir, 'deploy/compose', name),
      check: composeConfig,
      mistakes: [
        { right: 'stop_grace_period', wrong: 'stop_period', error: /stop_period/ },
        { right: '"secrets:/data"', wrong: '"secret:/data"', error: /undefined volume/ },
      ],
    })
  await lab.check('the additions to group.yaml pass docker compose config', async () => {
    const names = ['group', 'group-tls', 'group-backup', 'group-second']
    const files = names.map((name) => join(packageDir, `deploy/compose/${name}.yaml`))
    stdoutOf(await composeConfig(files, { MQ_TLS: '/tls' }), 'docker compose config')
    assert.match((await composeConfig(files)).output, /MQ_TLS.*folder of the certificate/)
    return names.join(', ')
  })
  const mistakes = [
    { right: 'publishNotReadyAddresses', wrong: 'publishNotReady', error: /publishNotReady/ },
    { right: 'readOnlyRootFilesystem', wrong: 'readOnlyRoot', error: /readOnlyRoot/ },
    { right: 'replicas: 3', wrong: 'replicas: three', error: /three/ },
    { right: 'policy/v1', wrong: 'policy/v1beta1', error: /v1beta1/ },
  ]
  for (const version of isShort ? [KUBERNETES_MIN] : [KUBERNETES_MIN, undefined])
    await checkFile(lab, {
      title: `the manifests fit the strict schemas of ${version ?? 'the newest Kubernetes'}`,
      file: join(packageDir, MANIFESTS),
      check: (path) => validate(path, version),
      mistakes: isShort ? mistakes.slice(0, 1) : mistakes,
    })
}

export async function validate(path: string, version: string | undefined): Promise<Result> {
  const result = await resultOf([
    'kubernetes-validate',
    '--strict',
    ...(version ? ['-k', version] : []),
    path,
  ])
  // a resource without a schema is only a warning
  return /^WARN/m.test(result.output) ? { ...result, status: 1 } : result
}
