import java.io.File;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.avro.file.DataFileReader;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericRecord;

/** Rebuilds the last sample of a recorded file with Apache Avro, following docs/reference/recording.md. */
public class ReadRecording {
    public static void main(String[] args) throws Exception {
        Map<String, Float> bytesIn = new TreeMap<>();
        int steps = 0;
        try (var entries = new DataFileReader<GenericRecord>(new File(args[0]), new GenericDatumReader<>())) {
            for (GenericRecord entry : entries) {
                if (entry.get("step") != null) {
                    steps++;
                }
                if (entry.get("sample") instanceof GenericRecord sample) {
                    apply(sample, bytesIn);
                }
            }
            System.out.printf("version %s, %d steps%n", entries.getMetaString("ballast.recording.version"), steps);
        }
        bytesIn.forEach((bundle, rate) -> System.out.printf("%s %d%n", bundle, rate.longValue()));
    }

    private static void apply(GenericRecord sample, Map<String, Float> bytesIn) {
        for (Object name : (List<?>) sample.get("removedBundles")) {
            bytesIn.remove(name.toString());
        }
        for (Object bundle : (List<?>) sample.get("bundles")) {
            bytesIn.putIfAbsent(((GenericRecord) bundle).get("name").toString(), 0f);
        }
        GenericRecord rates = (GenericRecord) sample.get("rates");
        List<String> names = List.copyOf(bytesIn.keySet());
        List<?> skip = (List<?>) rates.get("skip");
        for (int row = 0, index = 0; row < skip.size(); row++, index++) {
            index += (Integer) skip.get(row);
            bytesIn.put(names.get(index), (Float) ((List<?>) rates.get("bytesIn")).get(row));
        }
    }
}
