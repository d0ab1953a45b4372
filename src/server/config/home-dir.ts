import { homedir } from 'node:os'

/** The home folder of the user, or `/` if there is none: a container can run with any user id. */
export function homeDir(): string {
  try {
    return homedir()
  } catch {
    // Neither HOME nor the user database gives a home folder.
    return '/'
  }
}
