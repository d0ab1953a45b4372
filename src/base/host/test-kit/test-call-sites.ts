import { readdirSync, readFileSync } from 'node:fs'

const CHANGE =
  /(disk|file|copy)\.(write|writeSync|datasync|datasyncSync|truncateSync|renameSync|unlink|unlinkSync|mkdirSync|rmdirSync|syncDir|syncDirSync|lockSync|openSync\(.*(['"]create['"]|mode))/i

/**
 * Calls that change a disk, by their position in the compiled code of a folder:
 * `store/commit-log/commit-log.js:12`.
 */
export function callSites(folder: string, isIncluded: (name: string) => boolean): string[] {
  const url = new URL(`../../../${folder}/`, import.meta.url)
  const names = readdirSync(url, { recursive: true, encoding: 'utf8' })
    .map((name) => name.replaceAll('\\', '/'))
    .filter((name) => name.endsWith('.js') && isIncluded(name))
  return names.flatMap((name) => {
    const lines = readFileSync(new URL(name, url), 'utf8').split('\n')
    return lines.flatMap((line, index) => {
      const isCode = !/^\s*(\/\*|\*|\/\/)/.test(line)
      return isCode && CHANGE.test(line) ? [`${folder}/${name}:${index + 1}`] : []
    })
  })
}
