/** Sorts directory entries and removes `lost+found`, as `Disk.listSync` requires. */
export function listedNames(names: readonly string[]): string[] {
  return names.filter((name) => name !== 'lost+found').sort()
}
