#include "crypto/json_texts.h"

#include <jansson.h>

namespace kvstore::crypto {

std::map<std::string, std::string> parse_json_texts(std::string_view json) {
    std::map<std::string, std::string> texts;
    json_t* const root = json_loadb(json.data(), json.size(), JSON_REJECT_DUPLICATES, nullptr);
    for (void* at = json_object_iter(root); at != nullptr; at = json_object_iter_next(root, at)) {
        if (const char* const text = json_string_value(json_object_iter_value(at))) {
            texts.emplace(json_object_iter_key(at), text);
        }
    }
    json_decref(root);
    return texts;
}

}  // namespace kvstore::crypto
