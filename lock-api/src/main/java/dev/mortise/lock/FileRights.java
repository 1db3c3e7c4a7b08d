package dev.mortise.lock;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Gives what {@link FileFence} creates the owner, group and mode that keep the file usable for others. No change follows a
 * link, because other users can write to these folders.
 */
@SuppressWarnings("OctalInteger") // Modes are written in octal.
final class FileRights {
    private static final int SET_GROUP = 02000;
    private static final int STICKY = 01000;

    private FileRights() {}

    static boolean isUnix(Path file) {
        return file.getFileSystem().supportedFileAttributeViews().contains("unix");
    }

    /** Whether only the folder passes its group on. A chmod by a user outside that group clears the fence's setgid bit. */
    static boolean lacksSetGroup(Path folder, Path fence) throws IOException {
        return isUnix(folder) && (get(folder, "mode") & SET_GROUP) != 0 && (get(fence, "mode") & SET_GROUP) == 0;
    }

    static void copy(Path file, Path draft) throws IOException {
        if (isUnix(file) && Files.exists(file)) {
            trySet(draft, "gid", get(file, "gid"));
            Files.setAttribute(draft, "unix:mode", get(file, "mode") & 0777, NOFOLLOW_LINKS);
            trySet(draft, "uid", get(file, "uid"));
        }
    }

    /**
     * Opens a new fence and its token to those who can change the file. Nobody else may write there, because they could
     * exchange a draft. The rights on the file's folder decide who that is, unless the folder is sticky.
     */
    static void share(Path folder, Path file, Path fence, Path token) throws IOException {
        if (!isUnix(file)) {
            return;
        }
        Path model = folder;
        int mode = get(folder, "mode") & (SET_GROUP | STICKY | 0777);
        if ((mode & STICKY) != 0) {
            if (!Files.exists(file)) {
                return;
            }
            model = file;
            int writers = get(file, "mode") & 0022;
            mode = (mode & SET_GROUP) | 0055 | writers;
        }
        trySet(token, "gid", get(model, "gid"));
        if (!trySet(fence, "gid", get(model, "gid"))) {
            // The caller's group does not inherit the rights of another group.
            mode = (mode & ~0070) | (get(fence, "mode") & 0070) | ((mode & 0007) << 3);
        }
        trySet(token, "mode", (mode | 0600) & 0666);
        trySet(token, "uid", get(model, "uid"));
        trySet(fence, "mode", mode | 0700);
        trySet(fence, "uid", get(model, "uid"));
    }

    private static int get(Path file, String attribute) throws IOException {
        return (Integer) Files.getAttribute(file, "unix:" + attribute);
    }

    /** Returns false if the caller's rights or the file system do not allow the change. */
    private static boolean trySet(Path own, String attribute, int value) throws IOException {
        try {
            Files.setAttribute(own, "unix:" + attribute, value, NOFOLLOW_LINKS);
            return true;
        } catch (FileSystemException e) {
            return false;
        }
    }
}
