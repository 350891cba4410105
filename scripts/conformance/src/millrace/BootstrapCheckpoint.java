package millrace;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.zip.CRC32C;
import org.apache.kafka.server.common.MetadataVersion;

/** Kafka's tests format their nodes with an unreleased metadata.version, which Millrace refuses. */
final class BootstrapCheckpoint {
  private static final String FEATURE = "metadata.version";
  // Positions in a record batch.
  private static final int LENGTH_AT = 8;
  private static final int LENGTH_END = 12;
  private static final int CRC_AT = 17;
  private static final int CRC_END = 21;

  private BootstrapCheckpoint() {}

  static void lowerToReleasedVersion(Path metadataDirectory) throws IOException {
    short released = MetadataVersion.LATEST_PRODUCTION.featureLevel();
    try (var files = Files.walk(metadataDirectory, 2)) {
      for (Path path : files.filter(file -> file.toString().endsWith(".checkpoint")).toList()) {
        var bytes = ByteBuffer.wrap(Files.readAllBytes(path));
        int nameAt = new String(bytes.array(), StandardCharsets.ISO_8859_1).indexOf(FEATURE);
        int levelAt = nameAt + FEATURE.length();
        if (nameAt >= 0 && bytes.getShort(levelAt) > released) {
          bytes.putShort(levelAt, released);
          updateChecksums(bytes);
          Files.write(path, bytes.array());
        }
      }
    }
  }

  private static void updateChecksums(ByteBuffer batches) {
    int start = 0;
    while (start < batches.limit()) {
      int size = LENGTH_END + batches.getInt(start + LENGTH_AT);
      var checksum = new CRC32C();
      checksum.update(batches.array(), start + CRC_END, size - CRC_END);
      batches.putInt(start + CRC_AT, (int) checksum.getValue());
      start += size;
    }
  }
}
