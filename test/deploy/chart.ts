import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Result, resultOf, stdoutOf } from './programs.ts'
import type { Scene } from './scene.ts'

export const CHART = 'deploy/helm/ternmq'

/** The oldest version that the chart and the manifests are for. */
export const KUBERNETES_MIN = '1.28'

/** Runs `helm lint`, `helm template` or the like on the chart in the package. */
export function helm({ lab, packageDir }: Scene, words: readonly string[], values: object): Promise<Result> {
  const file = join(lab.newDir('values'), 'values.json')
  writeFileSync(file, JSON.stringify(values))
  return resultOf([
    'helm',
    ...words,
    join(packageDir, CHART),
    '-f',
    file,
    '--kube-version',
    `${KUBERNETES_MIN}.0`,
  ])
}

/** @returns the path of a file with the manifests of a release */
export async function render(scene: Scene, release: string, values: object): Promise<string> {
  const file = join(scene.lab.newDir('release'), 'manifests.yaml')
  writeFileSync(file, stdoutOf(await helm(scene, ['template', release], values), 'helm template'))
  return file
}
