import { locate } from '../system/files/safe-path.ts';

/** Resolves symlinks as the renderer does. The file need not exist. Returns a path that cannot be resolved unchanged. */
export function realTarget(path: string): string {
  try {
    const place = locate(path);
    place.close();
    return place.path;
  } catch {
    return path;
  }
}
