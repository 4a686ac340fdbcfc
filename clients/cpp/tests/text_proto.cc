#include "text_proto.h"

#include <filesystem>
#include <fstream>
#include <mutex>

#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <google/protobuf/descriptor.pb.h>

namespace kvstore::test {
namespace {

namespace pb = google::protobuf;

struct Schema {
    Schema() {
        // A path that is compiled in would keep ccache from serving another clone.
        std::ifstream input(
            std::filesystem::read_symlink("/proc/self/exe").replace_filename("api.pb"));
        pb::FileDescriptorSet files;
        EXPECT_TRUE(files.ParseFromIstream(&input));
        for (const auto& file : files.file()) {
            pool.BuildFile(file);
        }
    }

    std::unique_ptr<pb::Message> make(const std::string& type) {
        return std::unique_ptr<pb::Message>(
            factory.GetPrototype(pool.FindMessageTypeByName("kvstore.v1." + type))->New());
    }

    std::mutex mutex;  // the thread sanitizer cannot see libprotobuf's own locks
    pb::DescriptorPool pool;
    pb::DynamicMessageFactory factory;
};

Schema& schema() {
    static Schema schema;
    return schema;
}

}  // namespace

std::string from_text(const std::string& type, const std::string& text) {
    const std::lock_guard lock(schema().mutex);
    const auto message = schema().make(type);
    EXPECT_TRUE(pb::TextFormat::ParseFromString(text, message.get())) << text;
    return message->SerializeAsString();
}

std::string to_text(const std::string& type, const std::string& bytes) {
    const std::lock_guard lock(schema().mutex);
    const auto message = schema().make(type);
    EXPECT_TRUE(message->ParseFromString(bytes));
    message->DiscardUnknownFields();
    EXPECT_EQ(message->SerializeAsString(), bytes) << type;
    std::string text = message->ShortDebugString();
    std::ranges::replace(text, '"', '\'');
    return text;
}

}  // namespace kvstore::test
