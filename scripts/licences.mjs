import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns the licences of the packages in these folders. For a package without such a file, it names the licence. */
export function licencesOf(roots) {
  return [...new Set(roots)]
    .sort()
    .map((root) => {
      const { license = '', name, version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
      const file = readdirSync(root).find((entry) => /^licen[cs]e/i.test(entry))
      const text = file === undefined ? license : readFileSync(join(root, file), 'utf8').trim()
      return `${name} ${version}\n\n${text}\n`
    })
    .join('\n----\n\n')
}
