import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Browser, chromium } from 'playwright-core'

const NAMES = ['chromium', 'chromium-browser', 'google-chrome']

/**
 * Starts the browser that `CHROMIUM` names, or the one on the PATH.
 * @throws Error if there is none
 */
export function launchChromium(): Promise<Browser> {
  const folders = (process.env.PATH ?? '').split(delimiter)
  const found = NAMES.flatMap((name) => folders.map((folder) => join(folder, name))).find(existsSync)
  const executablePath = process.env.CHROMIUM ?? found
  if (executablePath === undefined)
    throw new Error(
      'missing tool: chromium. Install it (apt-get install chromium), or set CHROMIUM to its path',
    )
  return chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] })
}
