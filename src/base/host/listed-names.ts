/** Returns the names of a directory as `Disk.listSync` promises them. */
export function listedNames(names: readonly string[]): string[] {
  return names.filter((name) => name !== 'lost+found').sort()
}
