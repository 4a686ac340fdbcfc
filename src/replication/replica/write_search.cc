#include "replication/replica/write_search.h"

#include "mvcc/bundle.h"

namespace kvstore::replication {

void WriteSearch::search(ByteView encoded, std::size_t count_max) {
    if (!mvcc::is_bundle(encoded)) {
        search_command(encoded);
        return;
    }
    mvcc::BundleReader reader(encoded);
    for (mvcc::BundledCommand next; !has_ended_ && reader.left() > 0 && reader.read({&next, 1});) {
        if (reader.left() >= count_max) {
            continue;
        }
        if (next.encoded.empty()) {
            check(next.stamp, next.operation);
        } else {
            search_command(next.encoded);
        }
    }
}

void WriteSearch::search_command(ByteView encoded) {
    has_ended_ = has_ended_ || mvcc::encoded_stamp(encoded).milliseconds() >= before_ms_;
    if (has_ended_ || !mvcc::decode_command(encoded, command_).ok()) {
        return;
    }
    for (const auto* const operations : {&command_.operations, &command_.else_operations}) {
        for (const mvcc::Operation& operation : *operations) {
            check(command_.stamp, operation);
        }
    }
}

void WriteSearch::check(Version stamp, const mvcc::Operation& operation) {
    const bool has_two_keys = mvcc::traits_of(operation.kind).target == mvcc::Target::kTwoKeys;
    if (stamp.milliseconds() >= before_ms_) {
        has_ended_ = true;
    } else if (operation.key == key_ || (has_two_keys && operation.argument == key_)) {
        found_ms_ = stamp.milliseconds();
        has_ended_ = true;
    }
}

}  // namespace kvstore::replication
