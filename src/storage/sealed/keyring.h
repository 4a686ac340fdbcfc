// The keys of one node while it runs, and the key header with which every sealed file begins.
//
//     offset  size  field
//          0   256  label   what the file is; begins with its magic
//        256   128  slot    the file's key, wrapped under the key of one epoch; zeros: not in use
//        384   128  slot
//
//     slot:  epoch (4 bytes), salt (32), the file's key sealed (32 + 16), zeros
//
// A file's key is random. HKDF makes the key that wraps it from the epoch's key and the salt, and
// the tag covers the label. A rotation fills the free slot before it clears the other one, so a
// write that a crash tears leaves one of them whole. See docs/internals/encryption.md.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <shared_mutex>
#include <string>

#include "base/bytes.h"
#include "base/id.h"
#include "base/status.h"
#include "crypto/secret_key.h"
#include "env/entropy.h"

namespace kvstore::storage {

using KeyEpoch = StrongId<struct KeyEpochTag, std::uint32_t>;

inline constexpr std::size_t kKeyLabelSize = 256;
inline constexpr std::size_t kKeyHeaderSize = 512;

// Lifetime  Longer than every file and engine that uses it.
// Runs on   Any thread. Its lock is taken when a file is made, opened or renamed, never for a read
//           or a write.
class Keyring {
public:
    explicit Keyring(env::Entropy& entropy);

    // New files use the highest epoch.
    void add(KeyEpoch epoch, const crypto::SecretKey& key);
    void forget(KeyEpoch epoch);

    // Unpredictable bytes that no other call gives. Requires: `size` is at most 32.
    [[nodiscard]] Bytes draw(std::size_t size);
    [[nodiscard]] crypto::SecretKey draw_key();

    // Requires: there is an epoch, and a Change lasts from before the call until the header is
    //           written. `label` has at most kKeyLabelSize bytes.
    [[nodiscard]] Bytes make_header(ByteView label, const crypto::SecretKey& file_key);
    // Errors: kCorruption, without the file's name.
    [[nodiscard]] Result<crypto::SecretKey> open_header(ByteView header) const;

    // The two headers that bring a file to the highest epoch, each to be durable before the next.
    struct Rewrap {
        Bytes with_both;
        Bytes with_newest;
    };
    // Returns: nullopt where the header knows the highest epoch alone. Errors: as open_header().
    [[nodiscard]] Result<std::optional<Rewrap>> plan_rewrap(ByteView header);

    // ---- what a rotation must not miss ----

    // Stands for a file that is being made, or for a file or folder that is getting `new_path`.
    class Change {
    public:
        // Null: nothing is sealed.
        explicit Change(Keyring* keyring, std::string new_path = {});
        Change(const Change&) = delete;
        Change& operator=(const Change&) = delete;
        ~Change();

    private:
        Keyring* keyring_;
        std::string new_path_;
    };

    // While it watches, the keyring notes the new paths of all changes that end.
    void set_watching(bool is_watching);
    [[nodiscard]] bool is_watching() const;
    // Hands over the paths noted so far; nullopt while a change is under way.
    [[nodiscard]] std::optional<std::set<std::string>> take_new_paths();

private:
    [[nodiscard]] Bytes make_slot(ByteView label, const crypto::SecretKey& file_key);
    [[nodiscard]] std::optional<crypto::SecretKey> open_slot(ByteView header,
                                                             std::size_t slot) const;

    const crypto::SecretKey seed_;
    std::atomic<std::uint64_t> draw_count_{0};

    mutable std::shared_mutex lock_;  // of all that follows
    std::map<KeyEpoch, crypto::SecretKey> epochs_;
    std::size_t change_count_ = 0;
    bool is_watching_ = false;
    std::set<std::string> new_paths_;
};

}  // namespace kvstore::storage
