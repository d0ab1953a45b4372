import { execFile } from 'node:child_process'

/** Runs a build tool, and returns its standard output. */
export function runTool(tool: string, args: readonly string[], cwd: string): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(tool, args, { cwd }, (error, stdout) => {
      if (error === null) resolve(stdout)
      else reject(new Error(error.code === 'ENOENT' ? `missing tool: ${tool}` : `${error.message}${stdout}`))
    })
  })
}
